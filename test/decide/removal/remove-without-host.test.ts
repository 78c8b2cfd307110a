import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { planRemove, type RemovalSituation } from "../../../provider/decide/plans/plan";
import { LEAVE_ANNOTATION } from "../../../provider/decide/etcd/etcd-verdict";
import type { ClusterFacts } from "../../../provider/model/cluster";
import {
    address,
    blankHost,
    cluster,
    controllerHost,
    etcdMember,
    member,
    memberId,
    node,
    NOW,
    record,
    TOKEN,
} from "../build";
import { inputs, twoControllers, worker, leaving, removed, refused } from "../situations";

describe("removing without the host", () => {
    const cut = { ...inputs, onUnreachable: "remove-from-cluster" } as const;
    const dead = cluster({
        members: [member("c1"), member("c2"), member("c3", { health: "unhealthy" })],
        nodes: [node("c1"), node("c2"), node("c3", { ready: false })],
        heartbeats: {},
    });

    it("is refused unless the program allows it", () => {
        assert.equal(refused(planRemove(leaving({ host: undefined, cluster: dead }))).topic, undefined);
    });

    it("removes a dead controller by member ID, without draining", () => {
        const plan = removed(leaving({ host: undefined, cluster: dead, inputs: cut }));
        assert.deepEqual(plan.steps, {
            drain: false,
            leave: "leave",
            deleteObject: true,
            deleteNode: true,
            hostCleanup: "none",
            order: "leave-first",
        });
        assert.equal(plan.leaveMethod, "member-remove");
        assert.equal(plan.node?.name, "c3");
        assert.equal(plan.touchesHost, false);
    });

    describe("if the node is alive", () => {
        const ended = { ...cluster().heartbeats, c3: NOW - 21_000 };
        const heard = { ...ended, c3: NOW - 20_000 };
        const c3 = (change: Partial<ClusterFacts>) =>
            leaving({ host: undefined, cluster: cluster(change), inputs: cut });

        it("drains first, because the leave stops the kubelet and its pods", () => {
            const kubelet = removed(c3({ members: dead.members, heartbeats: heard })).steps;
            assert.deepEqual([kubelet.drain, kubelet.order], [true, "drain-first"]);
            const member = removed(c3({ nodes: dead.nodes, heartbeats: {} })).steps;
            assert.deepEqual([member.drain, member.order], [false, "drain-first"]);
            const notReady = removed(c3({ nodes: dead.nodes, heartbeats: heard })).steps;
            assert.deepEqual([notReady.drain, notReady.order], [true, "drain-first"]);
            const neither = removed(c3({ members: dead.members, heartbeats: ended })).steps;
            assert.deepEqual([neither.drain, neither.order], [true, "leave-first"]);
        });

        it("drains first too where another machine has the address now", () => {
            const host = blankHost("c3", { machineId: "new", addresses: ["10.0.0.99"] });
            assert.equal(removed(leaving({ host })).steps.order, "drain-first");
        });

        it("deletes a departed member's EtcdMember before the drain, as for a reachable host", () => {
            const gone = { members: twoControllers.members, heartbeats: heard };
            const annotations = { [LEAVE_ANNOTATION]: "f03" };
            const object = etcdMember("c3", { leave: true, joined: "False", annotations });
            const etcdMembers = [...twoControllers.etcdMembers, object];
            assert.equal(removed(c3({ ...gone, etcdMembers })).steps.order, "object-first");
        });

        const KEY = "the host key is not the expected one: hostKey is SHA256:a, the host shows SHA256:b";
        const key = (change: Partial<ClusterFacts>, said = inputs as RemovalSituation["inputs"]) =>
            planRemove(leaving({ host: undefined, hostKeyMismatch: KEY, cluster: cluster(change), inputs: said }));

        it("refuses a changed host key until the node is dead, and rechecks for a minute", () => {
            for (const [change, words] of [
                [{}, /the node is alive: the kubelet of Node c3 renews its Lease$/],
                [{ heartbeats: ended }, /the node is alive: its etcd member c3 is healthy$/],
                [
                    { heartbeats: ended, members: dead.members },
                    /the node may be alive: the kubelet of Node \w+ is not yet confirmed to have stopped/,
                ],
                [
                    { heartbeats: {}, members: dead.members },
                    /the node may be alive: the kubelet of Node \w+ is not yet confirmed to have stopped/,
                ],
                [{ ...dead, heartbeats: { c3: NOW - 59_000 } }, /the node may be alive/],
            ] as const) {
                const refusal = refused(key(change));
                assert.match(refusal.what, words);
                assert.deepEqual(
                    [refusal.topic, refusal.shouldRecheck, refusal.recheckSeconds],
                    ["living-node", true, 60],
                );
                assert.deepEqual(refusal.evidence, [KEY]);
            }
            for (const heartbeats of [{}, { c3: NOW - 60_000 }]) {
                assert.equal(key({ ...dead, heartbeats }).kind, "remove");
            }
            assert.equal(key({}, cut).kind, "remove");
        });

        it("ignores a Node of the same name on another machine", () => {
            const nodes = [node("c1"), node("c2"), node("c3", { machineId: "new" })];
            assert.equal(key({ nodes, members: dead.members }).kind, "remove");
        });

        it("does not count a successor's member as a sign of life, and refuses to remove it", () => {
            const state = { token: TOKEN, machineId: "machine-old" };
            const others = leaving({ host: undefined, hostKeyMismatch: KEY, state });
            assert.equal(refused(planRemove(others)).topic, "ghost-member");
        });

        it("refuses a worker's changed host key too, whichever machine has its address", () => {
            const state = { token: TOKEN, machineId: "machine-w1" };
            const w1 = (facts: ClusterFacts) =>
                planRemove({ ...worker({ state }), host: undefined, hostKeyMismatch: KEY, cluster: facts });
            const nodes = [...cluster().nodes, node("w1")];
            assert.equal(refused(w1(cluster({ nodes }))).topic, "living-node");
            const dead = [...cluster().nodes, node("w1", { ready: false })];
            assert.equal(w1(cluster({ nodes: dead, heartbeats: {} })).kind, "remove");
            const c9 = member("c9", { peerHosts: [address("w1")] });
            const after = [...dead, node("c9", { addresses: [address("w1")], machineId: "new" })];
            const members = [...cluster().members, c9];
            assert.equal(w1(cluster({ nodes: after, members, heartbeats: {} })).kind, "remove");
        });
    });

    it("applies if another machine has the address now", () => {
        const plan = removed(leaving({ host: blankHost("c3", { machineId: "new" }), cluster: dead }));
        assert.equal(plan.touchesHost, false);
        assert.equal(plan.member?.id, memberId("c3"));
        assert.match(plan.notes.join(), /now a different machine/);
    });

    it("identifies the Node of the successor at the same address", () => {
        const state = { token: TOKEN, machineId: "machine-w1" };
        const gone = worker({ host: blankHost("w1", { machineId: "new" }), state });
        const nodes = [node("c1"), node("w9", { addresses: [address("w1")], machineId: "new" })];
        const plan = removed({ ...gone, cluster: cluster({ nodes }) });
        assert.deepEqual([plan.node, plan.nodeReusingAddress?.name], [undefined, "w9"]);
        for (const other of [node("w1"), node("w1", { machineId: "" })]) {
            const facts = cluster({ nodes: [node("c1"), other] });
            assert.equal(removed({ ...gone, cluster: facts }).nodeReusingAddress, undefined);
        }
    });

    it("never removes a successor's member", () => {
        const members = [member("c1"), member("c2"), member("c3", { id: 0xf33n })];
        const facts = cluster({
            members,
            etcdMembers: [etcdMember("c1"), etcdMember("c2"), etcdMember("c3", { memberId: 0xf33n })],
        });
        const host = controllerHost("c3", { machineId: "new", marker: undefined });
        assert.equal(refused(planRemove(leaving({ host, cluster: facts }))).kind, "refuse");
    });

    it("never removes a successor's member after an incomplete join", () => {
        const state = { token: TOKEN, machineId: "machine-old" };
        const begun = leaving({ host: undefined, inputs: cut, state });
        assert.equal(refused(planRemove({ ...begun, cluster: cluster() })).topic, "ghost-member");
        const without = cluster({ nodes: [node("c1"), node("c2")] });
        assert.equal(refused(planRemove({ ...begun, cluster: without })).topic, "ghost-member");
    });

    it("removes a worker even if a controller now has its address", () => {
        const state = { token: TOKEN, machineId: "machine-w1" };
        const gone = worker({ host: blankHost("w1", { machineId: "new" }), state });
        const c9 = member("c9", { peerHosts: [address("w1")] });
        const nodes = [...cluster().nodes, node("c9", { addresses: [address("w1")], machineId: "new" }), node("w1")];
        const facts = cluster({ members: [...cluster().members, c9], nodes });
        for (const host of [gone.host, undefined]) {
            const plan = removed({ ...gone, host, cluster: facts, inputs: cut });
            assert.deepEqual(
                [plan.member, plan.etcdMember, plan.node?.name, plan.touchesHost],
                [undefined, undefined, "w1", false],
            );
        }
        // The machine itself may have become a controller.
        const converted = { ...facts, nodes: [node("w1")] };
        assert.equal(
            refused(planRemove({ ...gone, host: undefined, cluster: converted, inputs: cut })).topic,
            "wrong-role",
        );
    });

    it("still needs a quorum", () => {
        const members = [member("c1"), member("c3", { health: "unhealthy" })];
        const facts = cluster({ ...dead, members }, ["c1", "c3"]);
        assert.equal(refused(planRemove(leaving({ host: undefined, cluster: facts, inputs: cut }))).topic, "quorum");
    });

    it("finishes from the record in the lock what an interrupted removal left", () => {
        const facts = { ...twoControllers, etcdMembers: cluster().etcdMembers };
        const situation = leaving({ host: undefined, cluster: facts, inputs: cut });
        assert.equal(refused(planRemove(situation)).topic, "removed-out-of-band");
        const plan = removed({ ...situation, record: record("remove", { removing: "f03" }) });
        assert.equal(plan.steps.leave === "none" && plan.steps.deleteObject, true);
        assert.equal(plan.touchesHost, false);
    });

    it("never takes a controller's address for a worker's", () => {
        const situation = leaving({ role: "worker", host: undefined, cluster: dead, inputs: cut });
        assert.equal(refused(planRemove(situation)).topic, "wrong-role");
    });
});
