import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { findJoiningMembers } from "../../../provider/decide/join/joining-members";
import type { OperationRecord } from "../../../provider/model/host";
import { cluster, record } from "../build";

const joining = (names: readonly string[], join: OperationRecord): string[] =>
    findJoiningMembers(cluster({}, names), [join]).map(({ name }) => name);

describe("the members that an unfinished join has added", () => {
    const byDnsName = record("add", { target: "c3.example.com" });

    it("exclude a member that joined after the join's own", () => {
        assert.deepEqual(joining(["c1", "c2", "c3", "c4"], record("add")), ["c3"]);
    });

    it("include the only newer member if the record names none", () => {
        assert.deepEqual(joining(["c1", "c2", "c3"], byDnsName), ["c3"]);
    });

    it("exclude several newer members if the record names none", () => {
        assert.deepEqual(joining(["c1", "c2", "c3", "c4"], byDnsName), []);
    });
});
