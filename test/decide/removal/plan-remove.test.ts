import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { LEAVE_ANNOTATION } from "../../../provider/decide/etcd/etcd-verdict";
import { OWNER_ANNOTATION, TOKEN_ANNOTATION } from "../../../provider/decide/host/names";
import { planRemove } from "../../../provider/decide/plans/plan";
import type { ClusterFacts, NodeObject } from "../../../provider/model/cluster";
import type { HostFacts } from "../../../provider/model/host";
import {
    BINARY,
    blankHost,
    CA,
    cluster,
    controllerHost,
    etcdMember,
    marker,
    member,
    memberId,
    NO_DATA,
    node,
    record,
    stopped,
    TOKEN,
    unit,
    workerHost,
} from "../build";
import { inputs, twoControllers, worker, leaving, removed, refused, unstarted } from "../situations";

describe("planning a removal", () => {
    it("drains, leaves and resets a healthy controller", () => {
        const plan = removed(leaving());
        assert.deepEqual(plan.steps, {
            drain: true,
            leave: "leave",
            deleteObject: true,
            deleteNode: true,
            hostCleanup: "reset",
            order: "drain-first",
        });
        assert.equal(plan.leaveMethod, "spec-leave");
        assert.equal(plan.member?.id, memberId("c3"));
        assert.equal(plan.etcdMember?.name, "c3");
        assert.equal(plan.node?.name, "c3");
        assert.equal(plan.controlNode?.name, "c3");
        assert.equal(plan.touchesHost, true);
    });

    it("removes by ID one of two controllers, and one whose k0s does not answer", () => {
        const two = cluster({}, ["c1", "c3"]);
        assert.equal(removed(leaving({ cluster: two })).leaveMethod, "member-remove");
        assert.equal(removed(leaving({ host: stopped(controllerHost("c3")) })).leaveMethod, "member-remove");
    });

    it("refuses the last controller, and what quorum or minControllers forbid", () => {
        assert.equal(refused(planRemove(leaving({ cluster: cluster({}, ["c3"]) }))).topic, "quorum");
        const below = refused(planRemove(leaving({ inputs: { ...inputs, minControllers: 3 } })));
        assert.equal(below.topic, "quorum");
        assert.match(below.advice ?? "", /lower `cluster\.minControllers`/);
        const members = [member("c1"), member("c2", { health: "unhealthy" }), member("c3")];
        assert.equal(refused(planRemove(leaving({ cluster: cluster({ members }) }))).topic, "quorum");
    });

    it("refuses to strand dependent workers unless the program allows it", () => {
        const nodes = [...cluster().nodes, node("w1")];
        const facts = { cluster: cluster({ nodes }) };
        const refusal = refused(planRemove(leaving(facts)));
        assert.equal(refusal.topic, "stranded-workers");
        assert.match(refusal.advice ?? "", /--parallel/);
        assert.ok(removed(leaving({ ...facts, apiAccess: "external" })));
        assert.ok(removed(leaving({ ...facts, inputs: { ...inputs, allowStrandedWorkers: true } })));
    });

    it("never skips etcd for a host whose own etcd serves this cluster", () => {
        const targetEtcd = { clusterId: 0xabcn, memberIds: undefined };
        const refusal = refused(
            planRemove(leaving({ cluster: { ...twoControllers, nodes: cluster().nodes }, targetEtcd })),
        );
        assert.equal(refusal.topic, "second-cluster");
    });

    it("removes a controller by member ID if its etcd hangs", () => {
        const hung = [member("c1"), member("c2"), member("c3", { health: "unhealthy" })];
        const plan = removed(leaving({ cluster: cluster({ members: hung }), targetEtcd: { queryFailure: "x" } }));
        assert.deepEqual([plan.steps.leave, plan.leaveMethod], ["leave", "member-remove"]);
        assert.equal(removed(leaving({ targetEtcd: { queryFailure: "x" } })).leaveMethod, "member-remove");
    });

    describe("a controller whose etcd runs but cannot be queried", () => {
        const targetEtcd = { queryFailure: "its SSH server forbids port forwarding" };
        const holding = (clusterId: bigint, id = memberId("c3")): HostFacts =>
            controllerHost("c3", { data: { ...controllerHost("c3").data, etcdIds: { memberId: id, clusterId } } });
        const dead = cluster({ members: [member("c1"), member("c2"), member("c3", { health: "unhealthy" })] });

        it("is reset if its member is proven healthy or its database has this cluster's ID", () => {
            assert.equal(removed(leaving({ targetEtcd })).steps.hostCleanup, "reset");
            const plan = removed(leaving({ targetEtcd, cluster: dead, host: holding(0xabcn) }));
            assert.deepEqual([plan.steps.hostCleanup, plan.resetRefusal], ["reset", undefined]);
        });

        it("is removed from etcd but not reset if its cluster is unproven", () => {
            for (const host of [controllerHost("c3"), holding(1n), holding(0xabcn, 7n)]) {
                const plan = removed(leaving({ targetEtcd, cluster: dead, host }));
                assert.deepEqual([plan.steps.leave, plan.leaveMethod], ["leave", "member-remove"]);
                assert.deepEqual([plan.steps.hostCleanup, plan.touchesHost, plan.node], ["none", false, undefined]);
                assert.equal(plan.resetRefusal?.topic, "second-cluster");
                assert.equal(plan.shouldRecheck, true);
                assert.match(plan.resetRefusal.advice ?? "", /stop k0scontroller/);
            }
        });

        it("is rechecked first, even if it has no kubelet or Node", () => {
            const nodes = dead.nodes.filter(({ name }) => name !== "c3");
            const plan = removed(leaving({ targetEtcd, cluster: { ...dead, nodes } }));
            assert.deepEqual([plan.resetRefusal?.topic, plan.shouldRecheck], ["second-cluster", true]);
        });

        it("is left unchanged until k0s is stopped if it has no member", () => {
            const expelled = { ...twoControllers, nodes: cluster().nodes };
            const refusal = refused(planRemove(leaving({ targetEtcd, cluster: expelled })));
            assert.equal(refusal.topic, "second-cluster");
            assert.match(refusal.evidence.join(), /forbids port forwarding/);
            assert.match(refusal.advice ?? "", /stop k0scontroller/);
        });

        it("is left unchanged even if an earlier removal has removed its member", () => {
            const operation = record("remove", { removing: "f03" });
            const expelled = { ...twoControllers, nodes: cluster().nodes };
            const host = controllerHost("c3", { marker: marker("c3", "controller", { operation }) });
            for (const facts of [expelled, { ...expelled, etcdMembers: cluster().etcdMembers }]) {
                for (const change of [{ host }, { record: operation }, { host, record: operation }]) {
                    const refusal = refused(planRemove(leaving({ targetEtcd, cluster: facts, ...change })));
                    assert.equal(refusal.topic, "second-cluster");
                }
            }
        });
    });

    it("drains and resets a worker", () => {
        const facts = cluster({ nodes: [...cluster().nodes, node("w1")] });
        const plan = removed({ ...worker({ host: workerHost("w1"), cluster: facts }) });
        assert.equal(plan.steps.drain && plan.steps.deleteNode && plan.steps.hostCleanup === "reset", true);
        assert.equal(plan.node?.name, "w1");
        assert.equal(plan.member, undefined);
    });

    describe("a worker that was reset manually", () => {
        const withNode = (change: Partial<NodeObject> = {}): ClusterFacts =>
            cluster({ nodes: [...cluster().nodes, node("w1", change)] });

        it("has its Node deleted even if still Ready, without changes to the host", () => {
            const plan = removed(worker({ cluster: withNode() }));
            assert.deepEqual([plan.steps.hostCleanup, plan.steps.drain, plan.node?.name], ["none", false, "w1"]);
            assert.equal(plan.shouldRecheck, false);
        });

        it("keeps its Node and is rechecked while a kubelet renews the Lease, because the host may be a clone", () => {
            const elsewhere = withNode({ addresses: ["10.9.9.9"] });
            const plan = removed(worker({ cluster: elsewhere }));
            assert.deepEqual([plan.steps.hostCleanup, plan.node, plan.shouldRecheck], ["none", undefined, true]);
            assert.ok(plan.notes.includes("Node w1 stays registered: run `kubectl delete node w1` to remove it"));
            assert.equal(removed(worker({ cluster: { ...elsewhere, heartbeats: {} } })).node?.name, "w1");
        });
    });

    it("skips and reports a machine that this resource does not own", () => {
        const host = { ...controllerHost("c3"), marker: undefined };
        const plan = removed(leaving({ host, state: { token: TOKEN, memberId: "f03" } }));
        assert.equal(plan.touchesHost, false);
        assert.equal(plan.steps.hostCleanup, "none");
        assert.equal(plan.steps.leave, "leave");
        assert.match(plan.notes.join(), /10\.0\.0\.3 is neither stopped nor reset/);
    });

    it("skips a node that its replacement has claimed in this process", () => {
        const host = controllerHost("c3", { marker: marker("c3", "controller", { token: "newer" }) });
        const situation = leaving({ host });
        assert.equal(planRemove({ ...situation, tokensOfThisProcess: ["newer"] }).kind, "leave-alone");
        assert.equal(refused(planRemove(situation)).topic, "other-owner");
    });

    it("refuses a node whose Node is annotated with another owner", () => {
        const annotations = { [OWNER_ANNOTATION]: "organization/other/dev/x", [TOKEN_ANNOTATION]: "x" };
        const facts = cluster({ nodes: [node("c1"), node("c2"), node("c3", { annotations })] });
        assert.equal(refused(planRemove(leaving({ cluster: facts }))).topic, "other-owner");
    });

    it("fails for another cluster's host", () => {
        const ca = { pki: "sha256:99", kubelet: undefined, unreadable: false };
        assert.equal(refused(planRemove(leaving({ host: controllerHost("c3", { ca }) }))).topic, "foreign-cluster");
    });
});

describe("finishing an interrupted removal", () => {
    const operation = record("remove", { removing: "f03" });
    const marked = { marker: marker("c3", "controller", { operation }) };

    it("finishes an interrupted leave by member ID", () => {
        const asked = (annotations: Record<string, string>): ClusterFacts =>
            cluster({
                etcdMembers: [etcdMember("c1"), etcdMember("c2"), etcdMember("c3", { leave: true, annotations })],
            });
        const facts = asked({ [LEAVE_ANNOTATION]: "f03" });
        const plan = removed(leaving({ host: controllerHost("c3", marked), cluster: facts }));
        assert.equal(plan.steps.leave, "leave");
        assert.equal(plan.leaveMethod, "member-remove");
        assert.equal(removed(leaving({ cluster: facts })).steps.leave, "wait-left");
        // We wait for what somebody else asked for, also when we waited in vain before.
        const again = removed(leaving({ host: controllerHost("c3", marked), cluster: asked({}) }));
        assert.equal(again.steps.leave, "wait-left");
    });

    it("does not wait forever for the EtcdMember of a member that pulumi-mke removed", () => {
        const object = etcdMember("c3", { leave: true, annotations: { [LEAVE_ANNOTATION]: "f03" } });
        const facts = { ...twoControllers, etcdMembers: [...twoControllers.etcdMembers, object] };
        const waiting = removed(leaving({ cluster: facts }));
        assert.deepEqual([waiting.steps.leave, waiting.resumedOperation], ["wait-joined-false", undefined]);
        const ours = removed(leaving({ host: controllerHost("c3", marked), cluster: facts }));
        assert.deepEqual([ours.steps.leave, ours.resumedOperation?.id], ["wait-joined-false", "operation-1"]);
    });

    it("continues if its own EtcdMember looks externally removed", () => {
        const facts = { ...twoControllers, nodes: cluster().nodes, etcdMembers: cluster().etcdMembers };
        const plan = removed(leaving({ host: stopped(controllerHost("c3", marked)), cluster: facts }));
        assert.equal(
            plan.steps.deleteObject && plan.steps.leave === "none" && plan.steps.hostCleanup === "reset",
            true,
        );
        assert.equal(plan.resumedOperation?.id, "operation-1");
        const host = stopped(controllerHost("c3"));
        assert.equal(refused(planRemove(leaving({ host, cluster: facts }))).topic, "removed-out-of-band");
    });

    it("repeats an interrupted reset", () => {
        const host = blankHost("c3", {
            binary: BINARY,
            units: { controller: unit(["k0s", "controller", "--enable-worker"], "inactive"), worker: undefined },
            ...marked,
        });
        assert.equal(removed(leaving({ host, cluster: twoControllers })).steps.hostCleanup, "reset");
    });

    it("removes the member of a failed join", () => {
        const host = stopped(
            controllerHost("c3", {
                marker: marker("c3", "controller", { operation: record("add") }),
                data: { ...NO_DATA, pki: true },
            }),
        );
        const plan = removed(leaving({ host, cluster: unstarted(), state: { token: TOKEN } }));
        assert.equal(plan.steps.leave, "leave");
        assert.equal(plan.leaveMethod, "member-remove");
        assert.equal(plan.member?.name, "");
    });

    it("does not mistake another member for the one being removed", () => {
        const members = [member("c1"), member("c2"), member("c3", { id: 0xf33n })];
        const host = stopped(
            controllerHost("c3", { ...marked, ca: { pki: CA, kubelet: undefined, unreadable: false } }),
        );
        const etcdMembers = [etcdMember("c1"), etcdMember("c2")];
        const refusal = refused(
            planRemove(leaving({ host, cluster: cluster({ members, etcdMembers }), state: { token: TOKEN } })),
        );
        assert.equal(refusal.topic, "member-without-cr");
    });
});
