import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { clusterProblems } from "../../../provider/decide/health/cluster-health";
import type { ClusterFacts, NodeObject } from "../../../provider/model/cluster";
import { cluster, controlNode, etcdMember, member, memberId, node, NOW } from "../build";

const nobody = { nodeNames: [], memberIds: [] };
const two = [member("c1"), member("c2")];

function problems(change: Partial<ClusterFacts>, exempt = nobody as Parameters<typeof clusterProblems>[1]) {
    return clusterProblems(cluster(change), exempt).map(({ what, transient, topic }) => [what, transient, topic]);
}

describe("the health of a cluster", () => {
    it("reports no problem for a healthy cluster", () => assert.deepEqual(problems({}), []));

    it("waits for a NotReady controller during a control plane operation, but not for a worker", () => {
        const nodes = [node("c1"), node("c3", { ready: false }), node("w1", { ready: false })];
        const moving = { ...nobody, isControlPlaneChanging: true };
        const found = (exempt: typeof nobody): unknown => problems({ nodes }, exempt).map(([, transient]) => transient);
        assert.deepEqual(
            [found(moving), found(nobody)],
            [
                [true, false],
                [false, false],
            ],
        );
    });

    describe("with an autoscaler", () => {
        const aged = (seconds: number): Partial<NodeObject> => ({
            createdAt: NOW - seconds * 1000,
            readySince: NOW - seconds * 1000,
            notReadyReason: "no network",
        });
        const table: readonly (readonly [string, number, Partial<NodeObject>, string?])[] = [
            ["ignores a starting Node", 0, aged(200)],
            ["ignores a deleted Node", 0, { deleting: true }],
            [
                "ignores a Node with a termination taint",
                0,
                { taints: [{ key: "karpenter.sh/disrupted", effect: "NoSchedule" }] },
            ],
            ["counts a Node that has failed to start", 1, aged(301)],
            ["counts a young Node that has been Ready", 1, { ...aged(200), readySince: NOW - 70_000 }],
            ["counts a young Node whose kubelet is silent", 1, { createdAt: NOW, readySince: NOW }],
            ["counts a Node that is only cordoned", 1, { unschedulable: true }],
            ["counts a stack's starting Node", 1, { ...aged(200), annotations: { "pulumi-mke/owner": "another" } }],
            ["counts a starting controller", 1, aged(200), "c1"],
        ];
        for (const [title, count, state, name = "w1"] of table)
            it(title, () => assert.equal(problems({ nodes: [node(name, { ready: false, ...state })] }).length, count));
    });

    describe("with a tolerance for NotReady workers", () => {
        const down = { ready: false, readySince: 1 };
        const nodes = [node("c1"), node("c2"), node("w1", down), node("w2", down), node("w3"), node("w4")];
        const check = (maxNotReadyWorkers: number | string, all = nodes): unknown[] =>
            problems({ nodes: all }, { ...nobody, maxNotReadyWorkers }).map(([, transient]) =>
                transient ? "wait" : "refuse",
            );

        it("accepts up to the count, or the percentage of workers rounded down", () => {
            for (const limit of [2, "50%", "100%"]) assert.deepEqual(check(limit), [], String(limit));
            for (const limit of [0, 1, "0%", "49%"])
                assert.deepEqual(check(limit), ["refuse", "refuse"], String(limit));
        });

        it("waits if only a recent failure exceeds the limit", () => {
            const recent = node("w5", { ready: false, readySince: NOW });
            assert.deepEqual(check(2, [...nodes, recent]), ["wait", "wait", "wait"]);
        });

        it("never tolerates a controller", () => {
            assert.deepEqual(check("100%", [...nodes, node("c3", down)]), ["refuse"]);
        });
    });

    it("waits for a leader", () => {
        assert.deepEqual(problems({ leaderId: undefined }), [["etcd has no leader", true, undefined]]);
    });

    it("refuses an etcd alarm", () => {
        assert.deepEqual(problems({ alarms: ["NOSPACE on f02"] }), [
            ["etcd alarm NOSPACE on f02", false, "unhealthy-bystander"],
        ]);
    });

    it("refuses a ghost member, with its address and ID", () => {
        const ghost = member("c9", { peerHosts: ["10.0.0.99"] });
        assert.deepEqual(problems({ members: [...two, ghost] }), [
            ["etcd member c9 at 10.0.0.99 (f09) belongs to no known controller: a ghost member", false, "ghost-member"],
        ]);
    });

    it("knows a member by the address of a ControlNode or Node, or by the ID of an EtcdMember", () => {
        const lonely = member("c9");
        const base = { members: [...two, lonely] };
        assert.equal(problems(base).length, 1);
        assert.deepEqual(problems({ ...base, controlNodes: [controlNode("c9")] }), []);
        assert.deepEqual(problems({ ...base, nodes: [node("c9")] }), []);
        assert.deepEqual(problems({ ...base, etcdMembers: [etcdMember("c9", { peerAddress: "10.9.9.9" })] }), []);
        assert.equal(problems({ ...base, etcdMembers: [etcdMember("c9", { memberId: 1n })] }).length, 1);
    });

    it("refuses members that are unstarted, learners, unhealthy or not proven healthy", () => {
        const found = (change: object) => problems({ members: [...two, member("c3", change)] });
        assert.deepEqual(found({ name: "" }), [
            ["etcd member <unnamed> at 10.0.0.3 (f03) was added and never started", false, "ghost-member"],
        ]);
        assert.deepEqual(found({ learner: true }), [
            ["etcd member c3 at 10.0.0.3 (f03) is a learner", false, "unhealthy-bystander"],
        ]);
        assert.deepEqual(found({ health: "unhealthy" }), [
            ["etcd member c3 at 10.0.0.3 (f03) is not healthy", false, "unhealthy-bystander"],
        ]);
        assert.deepEqual(found({ health: "unknown" }), [
            ["etcd member c3 at 10.0.0.3 (f03) could not be confirmed healthy", false, "unhealthy-bystander"],
        ]);
    });

    it("waits for a member that is leaving", () => {
        const etcdMembers = [etcdMember("c1"), etcdMember("c2"), etcdMember("c3", { leave: true })];
        assert.deepEqual(problems({ etcdMembers }), [["EtcdMember c3 is leaving", true, "leave-in-progress"]]);
        assert.deepEqual(problems({ etcdMembers }, { nodeNames: [], memberIds: [memberId("c3")] }), []);
    });

    it("waits for a NotReady Node for a minute, then refuses", () => {
        const since = (age: number) => problems({ nodes: [node("w1", { ready: false, readySince: NOW - age })] });
        assert.deepEqual(since(59_999), [["Node w1 is NotReady", true, "unhealthy-bystander"]]);
        assert.deepEqual(since(60_000), [["Node w1 is NotReady", false, "unhealthy-bystander"]]);
        assert.deepEqual(problems({ nodes: [node("w1", { ready: false, readySince: 0 })] })[0]?.[1], false);
    });

    it("advises how to remove the leftovers of a deleted or wiped machine, but never of a live one", () => {
        const nodes = [node("w1", { ready: false })];
        const advice = (heartbeats: ClusterFacts["heartbeats"]) =>
            clusterProblems(cluster({ nodes, heartbeats }), nobody).map((problem) =>
                problem.advice?.find((text) => text.includes("kubelet")),
            );
        const [left] = advice({});
        assert.match(left ?? "", /The kubelet of Node w1 has stopped: .*`kubectl delete node w1`/);
        assert.deepEqual(advice({ w1: NOW - 60_000 }), [left]);
        assert.deepEqual([...advice({ w1: NOW }), ...advice({ w1: NOW - 59_000 })], [undefined, undefined]);
    });

    it("never counts the target", () => {
        const nodes = [node("c3", { ready: false })];
        const members = [...two, member("c3", { health: "unhealthy" })];
        assert.deepEqual(problems({ nodes, members }, { nodeNames: ["c3"], memberIds: [memberId("c3")] }), []);
    });

    it("refuses controller versions beyond k0s's skew, but ignores a former controller's ControlNode", () => {
        const old = { k0sVersion: "v1.34.4+k0s.0" };
        const what = "controller c2 runs k0s v1.34.4+k0s.0, but c1 runs v1.36.3+k0s.2";
        assert.deepEqual(problems({ controlNodes: [controlNode("c2", old)] }), [[what, false, "version-mismatch"]]);
        assert.deepEqual(problems({ controlNodes: [controlNode("c9", old)] }), []);
    });
});
