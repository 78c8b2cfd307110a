import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { findConflictingDrains } from "../../../provider/decide/workloads/concurrent-drains";

describe("concurrent drains", () => {
    const web = { name: "web", count: 3, limit: 9 };
    const running = new Map([
        ["w1", [web]],
        ["w2", [web]],
    ]);

    it("share a workload up to its limit", () => {
        assert.deepEqual(findConflictingDrains([web], running), []);
        assert.deepEqual(findConflictingDrains([{ ...web, count: 4 }], running), ["w1", "w2"]);
    });

    it("admit a Node that exceeds a limit by itself", () => {
        assert.deepEqual(findConflictingDrains([{ name: "db", count: 1, limit: 0 }], running), []);
    });
});
