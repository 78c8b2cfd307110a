import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { parseQuantity } from "../../../provider/adapters/kube/placement";
import { parseVolume } from "../../../provider/adapters/kube/storage";
import { parseWorkloadPod } from "../../../provider/adapters/kube/workloads";
import { belongsToNode } from "../../../provider/decide/workloads/baseline";
import { findVolumeConflict, groupByPods } from "../../../provider/decide/workloads/move-targets";
import { LOSS_KINDS, stops } from "../../../provider/decide/workloads/protection";
import { treatmentOf, formatRule } from "../../../provider/decide/workloads/rules";
import { toMovedVolume } from "../../../provider/decide/workloads/storage-manifests";
import { drainRules } from "../../../provider/inputs/drain-rules";
import type { WorkloadPod } from "../../../provider/model/drains/workloads";
import { node } from "../build";

function pod(spec: object, metadata = {}): WorkloadPod {
    return parseWorkloadPod({ metadata: { name: "p", uid: "p", namespace: "shop", ...metadata }, spec });
}

describe("drain rules", () => {
    it("are never suggested so widely that they discard another application's data", () => {
        const suggest = (labels: Record<string, string>): string =>
            formatRule({ namespace: "shop", labels }, 'volumes: "discard"');
        assert.match(suggest({ role: "agent" }), /selector: "role=agent"/);
        assert.match(suggest({ app: "db", role: "agent", "pod-template-hash": "1" }), /selector: "app=db,role=agent"/);
        assert.match(suggest({}), /selector: "<a label that you add to the pod>"/);
    });

    it("take each field from the first matching rule that sets it, and `podSelector` last", () => {
        const rules = [
            { namespace: "other", volumes: "discard" },
            { selector: "app=db", order: 0, volumes: "move" },
            { order: 5 },
        ] as const;
        const settings = { rules, podSelector: "app=db" };
        assert.deepEqual(
            ["db", "web"].map((app) => treatmentOf(settings, { namespace: "shop", labels: { app } })),
            [
                { pods: "evict", order: 0, volumes: "move", syncCommands: [] },
                { pods: "spare", order: 5, volumes: undefined, syncCommands: [] },
            ],
        );
    });

    it("are rejected with the path of the mistake", () => {
        const paths: string[] = [];
        const rules = [
            { selector: "a=b" },
            { volumes: "recreate" },
            { synced: [] },
            { pods: "skip", volumes: "move" },
            { selector: "", order: 1 },
            { namespace: "*", pods: "wait" },
            { volumes: "move" },
        ];
        drainRules(rules, "", (path) => paths.push(path));
        assert.deepEqual(paths, ["[0]", "[1].synced", "[2].synced", "[3].volumes", "[4].selector", "[5].namespace"]);
    });

    it('stop under "strict" whatever stops under "basic"', () => {
        for (const kind of ["replacement", "delete-first", "shrink", undefined] as const) {
            const laxer = LOSS_KINDS.filter(
                (loss) =>
                    stops({ protection: "basic", kind }, { kind: loss }) &&
                    !stops({ protection: "strict", kind }, { kind: loss }),
            );
            assert.deepEqual(laxer, []);
        }
    });

    it("leave a pod to its node only if an operator, not the scheduler, has put it there", () => {
        const ownedBy = (apiVersion: string, kind: string) => ({
            ownerReferences: [{ apiVersion, kind, name: "o", controller: true }],
        });
        const managedFields = [{ fieldsV1: { "f:spec": { "f:nodeName": {} } } }];
        const operator = ownedBy("longhorn.io/v1beta2", "InstanceManager");
        const variants = [
            { ...operator, managedFields },
            operator,
            { ...ownedBy("apps/v1", "ReplicaSet"), managedFields },
        ];
        assert.deepEqual(
            variants.map((metadata) => belongsToNode(pod({ nodeName: "w1" }, metadata))),
            [true, false, false],
        );
    });
});

describe("the plan of a volume's move", () => {
    const withDisk = (name: string) => ({ ...node(name), uid: name, labels: { disk: `of-${name}` } });
    const [source, target] = [withDisk("w1"), withDisk("w2")];
    const volumeOn = (name: string, path = "/srv/db") => ({
        metadata: {
            name: "pv",
            labels: { team: "w1" },
            annotations: {
                "local.path.provisioner/selected-node": name,
                "pulumi-mke/moved-from": name === "w1" ? "w0" : "w1",
            },
            ownerReferences: [{ name, uid: name }],
        },
        spec: {
            local: { path },
            claimRef: { uid: "c" },
            nodeAffinity: {
                required: {
                    nodeSelectorTerms: [
                        { matchExpressions: [{ key: "disk", operator: "In", values: [`of-${name}`] }] },
                    ],
                },
            },
        },
    });

    it("changes the volume's affinity, its provisioner's annotation and its owner, and nothing else", () => {
        assert.deepEqual(
            toMovedVolume(volumeOn("w1"), parseVolume(volumeOn("w1")), { source, target, nodes: [source, target] }),
            volumeOn("w2"),
        );
    });

    it("avoids a Node on which another volume has an overlapping path", () => {
        const moving = {
            name: "own",
            path: "/srv/db",
            claimUid: "c",
            claim: { namespace: "shop", name: "c" },
            bytes: 0,
        };
        const conflicts = (path: string): boolean =>
            findVolumeConflict([moving], [], target, [parseVolume(volumeOn("w2", path))]) !== undefined;
        assert.deepEqual(["/srv/db/", "/srv", "/srv/db/x", "/srv/db2"].map(conflicts), [true, true, true, false]);
    });

    it("keeps volumes together that pods link", () => {
        const volumes = ["a", "b", "c", "d"].map((name) => ({ claim: `shop/${name}` }));
        const pods = [
            ["a", "b"],
            ["b", "d"],
        ].map((claims) => ({ ...pod({}), claims }));
        assert.deepEqual(
            groupByPods(volumes, pods).map(({ length }) => length),
            [1, 3],
        );
    });

    it("parses resource quantities", () => {
        assert.deepEqual(["2", "500m", "1.5Ki", "1M", "1e3"].map(parseQuantity), [2, 0.5, 1536, 1e6, 1000]);
    });
});
