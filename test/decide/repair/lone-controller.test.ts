import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { planClusterDestroy } from "../../../provider/decide/removal/last-controller";
import { planLoneStart } from "../../../provider/decide/repair/lone-controller";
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

describe("a controller without another reachable controller", () => {
    it("is started if its machine ID, marker and database match the state", () => {
        assert.deepEqual(planLoneStart(STOPPED, KNOWN), { kind: "start" });
    });

    it("is started after an interrupted destroy, because the cluster may have continued", () => {
        const operation = record("remove", { endsCluster: true });
        assert.deepEqual(planLoneStart(marked({ operation }), KNOWN), { kind: "start" });
    });

    it("is waited for while it starts", () => {
        const starting: HostFacts = { ...RUNNING, status: { state: "unresponsive", reason: "no socket" } };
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

    it("is not started if its database or the state has no member ID", () => {
        const { etcdIds: _, ...unnamed } = STOPPED.data;
        assert.equal(planLoneStart({ ...STOPPED, data: unnamed }, KNOWN).kind, "refuse");
        assert.equal(planLoneStart(STOPPED, { ...KNOWN, memberId: undefined }).kind, "refuse");
    });

    it("is never abandoned while it runs with a custom etcd directory", () => {
        const topicOf = (host: HostFacts): unknown => (planLoneStart(host, KNOWN) as Partial<Refusal>).topic;
        assert.deepEqual(
            [STOPPED, RUNNING].map((host) => topicOf(withData(ELSEWHERE, host))),
            ["lone-controller", "quorum"],
        );
    });

    it("is never abandoned while it runs, because it may have peers", () => {
        const plan = planLoneStart(RUNNING, KNOWN);
        assert.equal(plan.kind === "refuse" && plan.topic, "quorum");
    });
});

describe("destroying a cluster", () => {
    const alone = cluster({ members: [member("c3")], nodes: [node("c3"), node("w1")] });
    const end = (change: object, onLastController: "fail" | "reset" = "reset") =>
        planClusterDestroy(leaving({ host: controllerHost("c3"), cluster: alone, ...change }), { onLastController });

    it("requires the opt-in, and lists the Nodes that must be removed first", () => {
        assert.deepEqual(end({}), { kind: "end-cluster", otherNodes: ["w1"] });
        const refusal = end({}, "fail");
        assert.match(refusal.kind === "refuse" ? refusal.what : "", /it is the last controller/);
        assert.match(
            refusal.kind === "refuse" ? (refusal.advice ?? "") : "",
            /`onDestroy: "reset"`.*`onLastController: "reset"`/,
        );
    });

    it("is refused if etcd has another member, or if the host is not owned or is unreachable", () => {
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
