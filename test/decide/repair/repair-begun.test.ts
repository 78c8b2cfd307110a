import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { planNodeRepair, type RepairSituation } from "../../../provider/decide/repair/repair";
import type { ClusterFacts } from "../../../provider/model/cluster";
import type { HostFacts } from "../../../provider/model/host";
import { blankHost, etcdMember, marker, member, record, stopped, TOKEN } from "../build";
import { annotated, c3, others, situation } from "../repair-situation";

/** Its kubelet has ended long ago. */
const ended = { nodes: [...others, annotated("c3", { ready: false })], heartbeats: {} };
const withoutC3 = { members: [member("c1"), member("c2")] };
const dead = { ...ended, members: [...withoutC3.members, member("c3", { health: "unhealthy" })] };
const askedToLeave = { etcdMembers: [etcdMember("c1"), etcdMember("c2"), etcdMember("c3", { leave: true })] };

describe("repair of a machine that was replaced", () => {
    const replaced = (host: HostFacts, change: Partial<ClusterFacts> = {}): RepairSituation => ({
        ...situation("c3", { ...host, machineId: "machine-new" }, change),
        state: { token: TOKEN, machineId: "machine-c3", memberId: "f03" },
    });

    it("rebuilds the node if the new machine is blank and the old node can be removed", () => {
        assert.equal(planNodeRepair(replaced(blankHost("c3"), dead)).action, "rebuild");
        assert.equal(
            planNodeRepair(replaced(blankHost("c3"), { ...ended, ...withoutC3 })).topic,
            "removed-out-of-band",
        );
    });

    it("rebuilds the node if this resource's record explains the old node's leftovers", () => {
        const left = record("rebuild", { removing: "f03" });
        const repair = planNodeRepair({ ...replaced(blankHost("c3"), { ...ended, ...withoutC3 }), record: left });
        assert.equal(repair.action, "rebuild");
    });

    it("fails if the new machine is not blank", () => {
        assert.equal(planNodeRepair(replaced(c3)).action, "fail");
    });

    it("continues if an interrupted rebuild has claimed the new machine", () => {
        const claimed = marker("c3", "controller", { machineId: "machine-new" });
        const done = planNodeRepair(replaced({ ...c3, marker: claimed }));
        assert.deepEqual([done.action, done.drift.length], ["adopt", 1]);
        const begun = planNodeRepair(replaced({ ...c3, marker: { ...claimed, operation: record("add") } }));
        assert.equal(begun.action, "finish");
    });
});

describe("repair after an interrupted operation", () => {
    const marked = (host: HostFacts, kind: "add" | "remove" | "rebuild"): HostFacts => ({
        ...host,
        marker: marker("c3", "controller", { operation: record(kind, { removing: "f03" }) }),
    });

    it("finishes a join regardless of the repair table", () => {
        for (const host of [c3, stopped(c3)]) {
            assert.equal(planNodeRepair(situation("c3", marked(host, "add"), {})).action, "finish");
        }
    });

    it("abandons a removal that has changed nothing yet", () => {
        const repair = planNodeRepair(situation("c3", marked(c3, "remove"), {}));
        assert.deepEqual(repair.drift, [
            { kind: "other", text: "an earlier operation on this node (remove) was interrupted" },
        ]);
        assert.equal(repair.action, "adopt");
    });

    it("finishes an irreversible removal, and rejoins the node", () => {
        assert.equal(planNodeRepair(situation("c3", marked(c3, "remove"), askedToLeave)).action, "rebuild");
        assert.equal(planNodeRepair(situation("c3", marked(c3, "rebuild"), withoutC3)).action, "rebuild");
    });
});
