import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { parseWorkloadPod } from "../../../provider/adapters/kube/workloads";
import { shouldAwaitReplacement, workloadsToRecord } from "../../../provider/decide/workloads/baseline";
import { type LossKind, mayProceed, stops } from "../../../provider/decide/workloads/protection";
import { applyMinReadyTime, findShortfall } from "../../../provider/decide/workloads/recovery";
import { lastServingPod } from "../../../provider/decide/workloads/replicas";
import { strandedVolumes } from "../../../provider/decide/workloads/volumes";
import type { WorkloadPod } from "../../../provider/model/drains/workloads";
import { node } from "../build";

const owner = { apiVersion: "apps/v1", kind: "StatefulSet", namespace: "shop", name: "db" };
const noted = { ...owner, ready: 2, isScalable: true };
const SKEWED = "1 node(s) didn't match pod topology spread constraints";

function pod(name: string, more: Partial<WorkloadPod> = {}, spec = {}): WorkloadPod {
    return {
        ...parseWorkloadPod({ metadata: { name, uid: name, namespace: "shop" }, spec }),
        owner,
        state: "ready",
        ...more,
    };
}

describe("a workload after a drain", () => {
    const inZone = (name: string, zone: string) => ({ ...node(name), labels: { zone } });
    const causeOf = (more: Partial<WorkloadPod>, zone = "b") =>
        findShortfall(
            {
                ...noted,
                replicas: 2,
                pods: [pod("db-0"), pod("db-1", { state: "unschedulable", spreadKeys: ["zone"], ...more })],
            },
            { nodeName: "w1", lostClaims: [], nodes: [inZone("w1", "a"), inZone("w2", zone)] },
        )?.kind;

    it("is excused by a topology spread only if deleting the Node removes its domain", () => {
        assert.equal(causeOf({ problem: SKEWED }), "spread");
        assert.equal(causeOf({ problem: SKEWED }, "a"), "unschedulable");
        assert.equal(causeOf({ problem: `${SKEWED} (missing required label)` }), "unschedulable");
    });

    it("counts a pod only after minReadySeconds", () => {
        const workload = { ...noted, replicas: 2, minReadySeconds: 10, pods: [pod("db-0", { readySince: 1000 })] };
        assert.deepEqual(
            [10_000, 11_000].map((now) => applyMinReadyTime(workload, now).pods[0]?.state),
            ["starting", "ready"],
        );
    });

    it("does not count a terminating pod", () => {
        assert.equal(causeOf({ state: "ended" }), "starting");
    });

    it("is given up after a minute if an owner of an unknown kind creates no pod", () => {
        const custom = { ...noted, apiVersion: "example.com/v1", kind: "Database", replicas: undefined, pods: [] };
        const shortfall = findShortfall(custom, { nodeName: "w1", lostClaims: [], nodes: [] }) ?? assert.fail();
        const proceeds = (waitedMs: number) =>
            mayProceed({ protection: "basic", kind: undefined }, shortfall, waitedMs);
        assert.deepEqual([59_000, 60_000].map(proceeds), [false, true]);
    });

    it("is not awaited for a Job, a bare pod, or a pod that is known to finish", () => {
        const ownedBy = (kind: string, spec = {}) =>
            pod(kind, { owner: { ...owner, kind } }, { restartPolicy: "Never", ...spec });
        const awaited = [
            pod("a"),
            ownedBy("VirtualMachineInstance"),
            ownedBy("Workflow", { containers: [{ readinessProbe: {} }] }),
        ];
        const exempt = [
            pod("bare", { owner: undefined }),
            ...["Job", "Workflow", "TaskRun", "Pod"].map((kind) => ownedBy(kind)),
        ];
        assert.deepEqual(
            [...awaited, ...exempt].filter((one) => shouldAwaitReplacement(one)),
            awaited,
        );
        const budget = { namespace: "shop", name: "all", selector: [], status: undefined };
        assert.equal(shouldAwaitReplacement(ownedBy("Workflow"), [budget]), true);
    });

    it("keeps the baseline of an earlier drain of the run", () => {
        const earlier = { records: [], runBaselines: new Map([["StatefulSet shop/db", 3]]) };
        assert.equal(workloadsToRecord({ nodeName: "w2", writtenAt: 0, workloads: [noted] }, earlier)[0]?.ready, 3);
    });

    it("keeps the count of its own Node's note for a day, and that of another Node's for an hour", () => {
        const countAfter = (nodeName: string, writtenAt: number) =>
            workloadsToRecord(
                { nodeName, writtenAt, workloads: [{ ...noted, ready: 1 }] },
                {
                    records: [{ nodeName: "w1", writtenAt: 0, workloads: [noted], lostClaims: [] }],
                },
            )[0]?.ready;
        assert.deepEqual([countAfter("w1", 4e6), countAfter("w2", 3e6), countAfter("w2", 4e6)], [2, 2, 1]);
        assert.equal(countAfter("w1", 9e7), 1);
    });

    it("keeps its lowest ordinal running while the others move", () => {
        const drained = { nodeName: "w1", lostClaims: [], nodes: [], waitsForUnschedulable: false, now: 0 };
        const workload = { ...noted, replicas: 2, pods: [pod("db-10"), pod("db-9")] };
        assert.equal(lastServingPod(workload, new Set(["db-9", "db-10"]), drained)?.name, "db-9");
        assert.equal(lastServingPod(workload, new Set(["db-9"]), drained), undefined);
    });
});

describe("data on a host", () => {
    const nodeSelectorTerms = [[{ key: "zone", operator: "In", values: ["1"] }]];
    const volumes = [{ name: "disk", claim: "shop/a-data", nodeSelectorTerms }];
    const labels = { zone: "1" };
    const isStranded = (user: WorkloadPod, others = {}, taints: { key: string; effect: string }[] = []) =>
        strandedVolumes({
            node: { name: "w1", labels, taints: [] },
            pods: [user],
            volumes,
            others: [{ name: "w2", labels: others, taints }],
            remaining: [{ name: "w2", labels: others, taints }],
        }).length > 0;
    const user = pod("a", { claims: ["a-data"] });

    it("is stranded unless a remaining Node can attach the volume", () => {
        assert.deepEqual([isStranded(user), isStranded(user, labels)], [true, false]);
        assert.equal(isStranded(user, labels, [{ key: "dedicated", effect: "NoSchedule" }]), true);
    });

    it("excludes ephemeral volumes and those of DaemonSets", () => {
        assert.equal(isStranded(pod("a", {}, { volumes: [{ name: "data", ephemeral: {} }] })), false);
        assert.equal(isStranded({ ...user, owner: { ...owner, kind: "DaemonSet" } }), false);
    });

    it("includes a hostPath unless it is read-only or a socket", () => {
        const writes = (readOnly: boolean, type = "") =>
            pod(
                "a",
                {},
                {
                    volumes: [{ name: "v", hostPath: { type } }],
                    containers: [{ volumeMounts: [{ name: "v", readOnly }] }],
                },
            ).writesHostPath;
        assert.deepEqual([writes(false), writes(true), writes(false, "Socket")], [true, false, false]);
    });
});

describe("the table of what stops a removal", () => {
    const POLICIES = [
        { protection: "strict", kind: "shrink" },
        { protection: "basic", kind: undefined },
        { protection: "none", kind: "replacement" },
    ] as const;
    const rows: [LossKind, string][] = [
        ["volume", "stop stop warn"],
        ["pod-with-data", "stop stop warn"],
        ["pod", "stop warn warn"],
        ["starting", "stop stop warn"],
        ["unschedulable", "stop stop warn"],
        ["no-pod", "stop warn warn"],
        ["next-pod", "stop stop warn"],
        ["anti-affinity", "warn warn warn"],
        ["anti-affinity-fewer-nodes", "stop stop warn"],
        ["daemon-set", "stop stop warn"],
    ];
    for (const [kind, expected] of rows) {
        it(`has the row "${kind}: ${expected}"`, () => {
            assert.equal(POLICIES.map((policy) => (stops(policy, { kind }) ? "stop" : "warn")).join(" "), expected);
        });
    }
});
