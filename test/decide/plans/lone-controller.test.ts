import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { planEndOfCluster } from "../../../provider/decide/plans/last-controller";
import { planLoneStart } from "../../../provider/decide/plans/lone-controller";
import type { Refusal } from "../../../provider/decide/plans/refusal";
import type { HostFacts, HostMarker } from "../../../provider/model/host";
import { CA, cluster, CLUSTER_ID, controllerHost, marker, member, node, record, stopped, TOKEN } from "../build";
import { leaving } from "../situations";

const KNOWN = { token: TOKEN, machineId: "machine-c3", memberId: "f03", clusterId: CLUSTER_ID, caFingerprint: CA };
const RUNNING = withData({ etcdIds: { memberId: 0xf03n, clusterId: 0xabcn } });
const STOPPED = stopped(RUNNING);
const ELSEWHERE = { etcdDatabase: false, etcdDirectories: ["/srv/etcd"] };

function withData(change: Partial<HostFacts["data"]>, host: HostFacts = controllerHost("c3")): HostFacts {
    return { ...host, data: { ...host.data, ...change } };
}

function marked(change: Partial<HostMarker>): HostFacts {
    return { ...STOPPED, marker: marker("c3", "controller", change) };
}

describe("a controller that nobody else can speak for", () => {
    it("is started where its machine, its mark and its database are those of the state", () => {
        assert.deepEqual(planLoneStart(STOPPED, KNOWN), { kind: "start" });
    });

    it("is started where its removal was to end the cluster: that may have gone on since", () => {
        const operation = record("remove", { endsCluster: true });
        assert.deepEqual(planLoneStart(marked({ operation }), KNOWN), { kind: "start" });
    });

    it("is waited for while it starts", () => {
        const starting: HostFacts = { ...RUNNING, status: { state: "silent", reason: "no socket" } };
        assert.deepEqual(planLoneStart(starting, KNOWN), { kind: "wait" });
    });

    const withoutMark: HostFacts = { ...STOPPED, marker: undefined };
    const withoutUnit: HostFacts = { ...STOPPED, units: { controller: undefined, worker: undefined } };
    const otherCa: HostFacts = { ...STOPPED, ca: { pki: "sha256:other", kubelet: undefined, unreadable: false } };
    const others: HostFacts = { ...STOPPED, k0sctlLock: { holder: "somebody", ageSeconds: 1 } };
    for (const [what, host, why] of [
        ["another machine", { ...STOPPED, machineId: "other" }, /machine ID \(other\) differs/],
        ["no mark", withoutMark, /mark/],
        ["the mark of another resource", marked({ token: "other" }), /mark/],
        ["the mark of another cluster", marked({ clusterId: "other" }), /mark/],
        ["no service", withoutUnit, /not installed/],
        ["another CA", otherCa, /CA/],
        ["no database", withData({ etcdDatabase: false }, STOPPED), /new cluster with the same CA/],
        ["its database elsewhere", withData(ELSEWHERE, STOPPED), /places the etcd data in \/srv\/etcd/],
        [
            "a k0s.yaml that cannot be read",
            withData({ ...ELSEWHERE, etcdDirectories: undefined }, STOPPED),
            /cannot be/,
        ],
        ["the database of another member", withData({ etcdIds: { memberId: 1n, clusterId: 2n } }, STOPPED), /member 1/],
        ["k0sctl at work", others, /k0sctl/],
        ["a k0s that runs and has no majority", RUNNING, /cluster is unavailable/],
    ] as const) {
        it(`is not started with ${what}`, () => {
            const plan = planLoneStart(host, KNOWN);
            assert.match(plan.kind === "refuse" ? plan.what : plan.kind, why);
        });
    }

    it("is not started with a database that names no member, nor where the state knows none", () => {
        const { etcdIds: _, ...unnamed } = STOPPED.data;
        assert.equal(planLoneStart({ ...STOPPED, data: unnamed }, KNOWN).kind, "refuse");
        assert.equal(planLoneStart(STOPPED, { ...KNOWN, memberId: undefined }).kind, "refuse");
    });

    it("never counts as one to give up while it runs with its database elsewhere", () => {
        const topicOf = (host: HostFacts): unknown => (planLoneStart(host, KNOWN) as Partial<Refusal>).topic;
        assert.deepEqual(
            [STOPPED, RUNNING].map((host) => topicOf(withData(ELSEWHERE, host))),
            ["lone-controller", "quorum"],
        );
    });

    it("never counts as one to give up while it runs: others may be its majority", () => {
        const plan = planLoneStart(RUNNING, KNOWN);
        assert.equal(plan.kind === "refuse" && plan.topic, "quorum");
    });
});

describe("the end of a cluster", () => {
    const alone = cluster({ members: [member("c3")], nodes: [node("c3"), node("w1")] });
    const end = (change: object, onLastController: "fail" | "reset" = "reset") =>
        planEndOfCluster(leaving({ host: controllerHost("c3"), cluster: alone, ...change }), { onLastController });

    it("needs that the program asks for it, and names the other Nodes that have to go before", () => {
        assert.deepEqual(end({}), { kind: "end-cluster", otherNodes: ["w1"] });
        const refusal = end({}, "fail");
        assert.match(refusal.kind === "refuse" ? refusal.what : "", /it is the last controller/);
        assert.match(
            refusal.kind === "refuse" ? (refusal.advice ?? "") : "",
            /`onDestroy: "reset"`.*`onLastController: "reset"`/,
        );
    });

    it("is refused while etcd has another member, on a machine that is not ours, and where it does not answer", () => {
        const two = cluster({ members: [member("c3"), member("c2")] });
        const refusals = [
            end({ cluster: two }),
            end({ host: controllerHost("c3", { machineId: "other" }) }),
            end({ host: undefined }),
        ];
        assert.deepEqual(
            refusals.map((plan) => plan.kind === "refuse" && plan.what),
            [
                "it is not the only etcd member",
                "the machine is not owned by this resource",
                "the last controller is unreachable",
            ],
        );
    });
});
