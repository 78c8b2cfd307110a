import assert from "node:assert/strict";
import { type AppOptions, RESOURCES } from "../../world/sim";
import { describeScenes, type SceneCase } from "../../world/engine/describe-scenes";

const drain = { timeout: 200, rules: [{ volumes: "move" }] } as const;
const start = { cp: "c1", role: "controller", pools: { pool: "w1" }, all: { drain } } as const;
const REPLACED = { pools: { pool: "w4" } };
const DB: AppOptions = { name: "db", kind: "StatefulSet", on: ["w1"], volume: "local" };
const FROM_CHART = { labels: { "app.kubernetes.io/managed-by": "Helm" } };
const MANAGED = {
    Helm: FROM_CHART,
    Pulumi: { managedFields: [{ manager: "pulumi-kubernetes-1a2b3c4d" }] },
    "Argo CD": { ...FROM_CHART, annotations: { "argocd.argoproj.io/tracking-id": "db:/PersistentVolume:/db" } },
};

describeScenes("what a run reports about a moved volume", __filename, [
    {
        title: "gives the target and the downtime as a result, without the time for which a budget held the pod",
        start: { ...start, all: { drain: { ...drain, deleteBlockedPodsAfter: 100 } } },
        async play(scene) {
            scene.apps.add({ ...DB, startSeconds: 40, budget: { minAvailable: 1 } });
            await scene.up(REPLACED, { env: { PULUMI_MKE_LOG: "quiet" } });
            assert.match(scene.log.join("\n"), /moved claim default\/data-db-0 .* to w4; db-0 was down for [45]\d s/);
        },
    },
    ...Object.entries(MANAGED).map(([manager, marks]): SceneCase => ({
        title: `warns that the manifest must follow if ${manager} manages the volume`,
        start,
        async play(scene) {
            const { store } = scene.sim.cluster;
            scene.apps.add(DB);
            for (const { metadata } of store.list(RESOURCES.volumes))
                store.update(RESOURCES.volumes, metadata.name, (volume) => void Object.assign(volume.metadata, marks));
            await scene.up(REPLACED);
            assert.match(scene.warnings, new RegExp(`${manager} manages .*\n.* manifest to w4`));
        },
    })),
]);
