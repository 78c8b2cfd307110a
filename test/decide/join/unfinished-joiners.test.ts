import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { findUnfinishedJoiners } from "../../../provider/decide/join/unfinished-joiners";
import { address, member, record } from "../build";

describe("the members whose join is unfinished", () => {
    const members = [member("c1"), member("c2")];
    const target = address("c2");
    const publicHost = "203.0.113.2";

    for (const [title, unfinished, host, expected] of [
        ["include a declared host", record("add", { target }), target, ["c2"]],
        ["are matched by name too", record("add", { target: publicHost, nodeName: "c2" }), publicHost, ["c2"]],
        ["exclude a host that the program has replaced", record("add", { target }), address("c3"), []],
        ["exclude another operation", record("upgrade", { target }), target, []],
    ] as const) {
        it(title, () => {
            const names = findUnfinishedJoiners(members, [unfinished], [{ host }]).map(({ name }) => name);
            assert.deepEqual(names, expected);
        });
    }
});
