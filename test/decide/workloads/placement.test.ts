import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { parseWorkloadPod } from "../../../provider/adapters/kube/workloads";
import { findMisfit, withoutReplaced } from "../../../provider/decide/workloads/placement";
import { isIntact, toMovedVolume } from "../../../provider/decide/workloads/storage-manifests";
import type { NodeObject } from "../../../provider/model/cluster";
import { objectOrEmpty } from "../../../provider/model/raw-object";
import type { WorkloadPod } from "../../../provider/model/drains/workloads";
import { node } from "../build";

const ZONE = "topology.kubernetes.io/zone";

function pod(name: string, spec: object): WorkloadPod {
    return parseWorkloadPod({ metadata: { name, uid: name, namespace: "shop", labels: { app: "db", name } }, spec });
}

describe("the placement of a moving pod", () => {
    const [source, target] = [
        node("w1", { labels: { [ZONE]: "a" } }),
        node("w2", { labels: { [ZONE]: "b", ssd: "" } }),
    ];

    it("counts init containers, sidecars, pod-level requests and overhead as the scheduler does", () => {
        const cpu = (count: number): object => ({ resources: { requests: { cpu: String(count) } } });
        const sidecar = { ...cpu(2), restartPolicy: "Always" };
        for (const [spec, needed] of [
            [{ initContainers: [cpu(4), cpu(3)] }, 4],
            [{ initContainers: [sidecar] }, 3],
            [{ initContainers: [cpu(4), sidecar] }, 4],
            [{ initContainers: [sidecar, cpu(4)], overhead: { cpu: "500m" } }, 6.5],
            [cpu(8), 8],
        ] as const) {
            const pods = [pod("db-0", { containers: [cpu(1)], ...spec })];
            assert.deepEqual(
                [needed, needed - 0.1].map((free) =>
                    findMisfit(pods, target, { nodes: [], pods, allocatable: { cpu: free } }),
                ),
                [undefined, "has too little free cpu"],
            );
        }
    });

    it("applies each field of a topology spread constraint", () => {
        const empty = node("w3", {
            labels: { [ZONE]: "c" },
            taints: [{ key: "gpu", value: "", effect: "NoSchedule" }],
        });
        const fits = (others: NodeObject[], fields: object, spec = {}): boolean => {
            const constraint = {
                topologyKey: ZONE,
                maxSkew: 1,
                whenUnsatisfiable: "DoNotSchedule",
                labelSelector: { matchLabels: { app: "db" } },
                ...fields,
            };
            const around = {
                source: "w1",
                nodes: [source, target, ...others],
                pods: [pod("db-1", { nodeName: "w2" })],
            };
            return (
                findMisfit([pod("db-0", { topologySpreadConstraints: [constraint], ...spec })], target, around) ===
                undefined
            );
        };
        const onSsd = { nodeSelector: { ssd: "" } };
        assert.deepEqual([fits([], {}), fits([empty], {}), fits([node("unlabelled")], {})], [true, false, true]);
        assert.deepEqual([fits([], { minDomains: 2 }), fits([], { topologyKey: "rack" })], [false, false]);
        assert.deepEqual(
            [fits([empty], {}, onSsd), fits([empty], { nodeAffinityPolicy: "Ignore" }, onSsd)],
            [true, false],
        );
        for (const fields of [
            { maxSkew: 2 },
            { whenUnsatisfiable: "ScheduleAnyway" },
            { nodeTaintsPolicy: "Honor" },
            { matchLabelKeys: ["name"] },
        ])
            assert.ok(fits([empty], fields), JSON.stringify(fields));
    });

    it("counts a terminating pod only until its replacement exists", () => {
        const next = pod("next", { volumes: [{ name: "data", persistentVolumeClaim: { claimName: "data" } }] });
        const old: WorkloadPod = { ...next, uid: "old", nodeName: "w1", state: "ended" };
        assert.deepEqual([withoutReplaced([old]), withoutReplaced([old, next])], [[old], [next]]);
    });

    it("gives the volume the target's zone label and static provisioner", () => {
        const by = "pv.kubernetes.io/provisioned-by";
        for (const [before, after] of [
            ["w1", "w2"],
            ["w0-0b9c1f3e-52a7-4c1d-9e55-7d2f6a8b4c10", `w2-${target.uid}`],
        ] as const) {
            const metadata = { labels: { [ZONE]: "a" }, annotations: { [by]: `local-volume-provisioner-${before}` } };
            const moved = toMovedVolume(
                { metadata },
                { name: "pv", nodeSelectorTerms: [] },
                { source, target, nodes: [] },
            );
            const { labels, annotations } = objectOrEmpty(moved["metadata"]);
            assert.deepEqual(
                [labels, objectOrEmpty(annotations)[by]],
                [{ [ZONE]: "b" }, `local-volume-provisioner-${after}`],
            );
        }
    });

    it("does not take an unclaimed volume of the same name for the moved one", () => {
        assert.equal(isIntact({ spec: {} }, { spec: { claimRef: { uid: "claim" } } }), false);
    });
});
