import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { exemptFromHealth, finishedLeave } from "../../../provider/decide/plans/finish-removal";
import { address, cluster, member, memberId, OWNER, record } from "../build";

describe("the member that an earlier run of a removal took out", () => {
    const owner = OWNER;
    const host = address("c3");
    const removing = memberId("c3").toString(16);
    const left = record("remove", { removing });
    const finished = (found = left, removal: Partial<Parameters<typeof finishedLeave>[2]> = {}) =>
        finishedLeave(found, { owner, host }, { member: undefined, ...removal });

    it("is the one that a record of ours names, in the lock or in the plan", () => {
        assert.equal(finished(), memberId("c3"));
        assert.equal(finished(record("rebuild", { removing })), memberId("c3"));
        assert.equal(finishedLeave(undefined, { owner, host }, { member: undefined, resumes: left }), memberId("c3"));
    });

    it("is none where it is a member still, or where the record is of another machine, owner or kind", () => {
        assert.equal(finished(left, { member: member("c3") }), undefined);
        assert.equal(finished({ ...left, target: address("c2") }), undefined);
        assert.equal(finished({ ...left, owner: "organization/other/dev/c3" }), undefined);
        assert.equal(finished(record("add", { removing })), undefined);
        assert.equal(finished(record("remove")), undefined);
        assert.equal(finishedLeave(undefined, { owner, host }, { member: undefined }), undefined);
    });
});

describe("what need not be sound for a removal to begin", () => {
    const broken = member("c2", { health: "unhealthy" });

    it("is the node that goes, and none of the others while it is healthy", () => {
        const facts = cluster({ members: [member("c1"), broken, member("c3")] });
        assert.deepEqual(exemptFromHealth(facts, "c3", member("c3")), {
            nodeNames: ["c3"],
            memberIds: [memberId("c3")],
        });
    });

    it("is what else is broken, too, where the one that goes is: that mends the cluster", () => {
        const own = member("c3", { health: "unhealthy" });
        const facts = cluster({ members: [member("c1"), broken, own] });
        assert.deepEqual(exemptFromHealth(facts, "c3", own), {
            notReadyWorkers: "100%",
            nodeNames: ["c3", "c2", "c3"],
            memberIds: [memberId("c3"), memberId("c2"), memberId("c3")],
        });
        assert.deepEqual(exemptFromHealth(facts, "c3", undefined), { nodeNames: ["c3"], memberIds: [] });
    });
});
