import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { healthCheckExemptions, findAlreadyRemovedMember } from "../../../provider/decide/removal/finish-removal";
import { address, cluster, member, memberId, OWNER, record } from "../build";

describe("the member that an interrupted removal has already removed", () => {
    const owner = OWNER;
    const host = address("c3");
    const removing = memberId("c3").toString(16);
    const left = record("remove", { removing });
    const finished = (found = left, removal: Partial<Parameters<typeof findAlreadyRemovedMember>[2]> = {}) =>
        findAlreadyRemovedMember(found, { owner, host }, { member: undefined, ...removal });

    it("is identified by this resource's record in the lock or the plan", () => {
        assert.equal(finished(), memberId("c3"));
        assert.equal(finished(record("rebuild", { removing })), memberId("c3"));
        assert.equal(
            findAlreadyRemovedMember(undefined, { owner, host }, { member: undefined, resumedOperation: left }),
            memberId("c3"),
        );
    });

    it("is identified if the record spells the address differently", () => {
        const respelled = { ...left, target: "FD00:0::3" };
        const found = findAlreadyRemovedMember(respelled, { owner, host: "fd00::3" }, { member: undefined });
        assert.equal(found, memberId("c3"));
    });

    it("is undefined if it is still a member, or if the record has another machine, owner or kind", () => {
        assert.equal(finished(left, { member: member("c3") }), undefined);
        assert.equal(finished({ ...left, target: address("c2") }), undefined);
        assert.equal(finished({ ...left, owner: "organization/other/dev/c3" }), undefined);
        assert.equal(finished(record("add", { removing })), undefined);
        assert.equal(finished(record("remove")), undefined);
        assert.equal(findAlreadyRemovedMember(undefined, { owner, host }, { member: undefined }), undefined);
    });
});

describe("exemptions from the health check before a removal", () => {
    const broken = member("c2", { health: "unhealthy" });

    it("cover only the departing node if it is healthy", () => {
        const facts = cluster({ members: [member("c1"), broken, member("c3")] });
        assert.deepEqual(healthCheckExemptions(facts, "c3", member("c3")), {
            nodeNames: ["c3"],
            memberIds: [memberId("c3")],
        });
    });

    it("cover other broken nodes if the departing node is broken too", () => {
        const own = member("c3", { health: "unhealthy" });
        const facts = cluster({ members: [member("c1"), broken, own] });
        assert.deepEqual(healthCheckExemptions(facts, "c3", own), {
            maxNotReadyWorkers: "100%",
            nodeNames: ["c3", "c2", "c3"],
            memberIds: [memberId("c3"), memberId("c2"), memberId("c3")],
        });
        assert.deepEqual(healthCheckExemptions(facts, "c3", undefined), { nodeNames: ["c3"], memberIds: [] });
    });
});
