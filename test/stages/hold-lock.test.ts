import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { ApiError, LockError } from "../../provider/basics/errors";
import { requireLockHeld } from "../../provider/stages/hold-lock";
import { buildOperation } from "../world/support/fake-operation";

describe("proving the lock before going on", () => {
    const away = new ApiError({ stage: "asking", what: "503", code: 503, kind: "api-busy" });

    it("waits out a brief API outage", async () => {
        let asked = 0;
        const assertHeld = async (): Promise<void> => {
            asked += 1;
            if (asked === 1) throw away;
        };
        await requireLockHeld(buildOperation({ lock: { assertHeld } }).operation);
        assert.equal(asked, 2);
    });

    it("fails immediately if the lock is lost", async () => {
        const world = buildOperation();
        world.loseLock();
        await assert.rejects(requireLockHeld(world.operation), LockError);
        assert.deepEqual(world.calls, ["lock assertHeld"]);
    });
});
