import assert from "node:assert/strict";
import { describeScenes } from "../../world/engine/describe-scenes";
import { isEviction, type Scene, type SceneStart } from "../../world/engine/scene";
import { RESOURCES } from "../../world/sim";
import type { App } from "../../world/sim/apps/app";
import type { AppOptions } from "../../world/sim/apps/manifests";

const DRIVER = "nfs.csi.k8s.io";
const ERROR = "rpc error: code = Internal desc = no credentials";
const start: SceneStart = {
    cp: "c1",
    role: "controller",
    plain: "by position",
    pools: { pool: "w1" },
    all: { drain: { timeout: 60 } },
};
const REPLACED = { pools: { pool: "w3" } };
const DB: AppOptions = { name: "db", kind: "StatefulSet", on: ["w1"], volume: "network", readiness: "probe" };

function setLimit({ sim }: Scene, name: string, count: number): void {
    const drivers = [{ name: DRIVER, nodeID: name, allocatable: { count } }];
    sim.cluster.store.create(RESOURCES.csiNodes, { metadata: { name }, spec: { drivers } });
}

function addAttachment({ sim }: Scene, nodeName: string, volume: unknown, status: Record<string, unknown>): void {
    const spec = { attacher: DRIVER, nodeName, source: { persistentVolumeName: volume } };
    sim.cluster.store.create(RESOURCES.volumeAttachments, { metadata: { name: "csi-1" }, spec, status });
}

function volumeOf({ sim }: Scene, claim: string): unknown {
    return sim.cluster.store.get(RESOURCES.claims, claim, "default")?.spec?.["volumeName"];
}

function addController(scene: Scene, name: string): App {
    return scene.apps.add({ name, namespace: "kube-system", on: ["w1"], readiness: "probe" });
}

describeScenes("volume attachments in a replacement", __filename, [
    {
        title: "stop the run before an eviction if they exceed the successor's limit, until a Node is added",
        start,
        async play(scene) {
            const db = scene.apps.add({ ...DB, on: ["w1", "w1"] });
            for (const name of ["w3", "w4"]) setLimit(scene, name, 1);
            assert.match(
                await scene.tryUp(REPLACED),
                /too little free attachment capacity \(nfs\.csi\.k8s\.io\) for 2 pods/,
            );
            assert.deepEqual(scene.sim.events.filter(isEviction), []);
            await scene.up({ pools: { pool: "w3 w4" } });
            assert.deepEqual(db.nodes, ["w3", "w4"]);
        },
    },
    {
        title: "@long include those of the pods that a remaining Node already has",
        start: { ...start, pools: { pool: "w1 w2" } },
        async play(scene) {
            scene.apps.add({ ...DB, on: ["w1", "w2"] });
            setLimit(scene, "w2", 1);
            setLimit(scene, "w3", 0);
            assert.match(await scene.tryUp({ pools: { pool: "w3 w2" } }), /attachment capacity .* for 1 pod/);
        },
    },
    {
        title: "@long count once for pods that share a claim",
        start,
        async play(scene) {
            const web = scene.apps.add({ ...DB, kind: "Deployment", on: ["w1", "w1"] });
            setLimit(scene, "w3", 1);
            await scene.up(REPLACED);
            assert.deepEqual(web.nodes, ["w3", "w3"]);
        },
    },
    {
        title: "@long do not hold a node once their PersistentVolume is gone",
        start,
        async play(scene) {
            addAttachment(scene, "w1", "pvc-gone", { attached: true });
            await scene.up(REPLACED);
            assert.deepEqual([scene.erased, scene.warnings], [["w1"], ""]);
        },
    },
    ...Object.entries({ detach: "w1", attach: "w3" }).map(([verb, nodeName]) => ({
        title: `${verb === "attach" ? "@long " : ""}put back only their own driver's controller if they fail to ${verb}`,
        start,
        async play(scene: Scene) {
            const apps = [
                scene.apps.add(DB),
                scene.apps.add({ ...DB, name: "csi-nfs-server" }),
                ...["csi-nfs-controller", "ebs-csi-controller"].map((name) => addController(scene, name)),
            ];
            const status = { [`${verb}Error`]: { message: ERROR } };
            scene.once(isEviction, () => addAttachment(scene, nodeName, volumeOf(scene, "data-db-0"), status));
            scene.sim.getHost("w3").crashingImages.add("db");
            const errors = await scene.tryUp(REPLACED);
            assert.equal(errors.split(`on ${nodeName} reports: ${ERROR}`).length, 2, errors);
            assert.match(errors, /csi-nfs-controller moved to w3, .* It was put back, and serves again on w1/);
            assert.deepEqual(
                apps.map(({ nodes }) => nodes),
                [["w1"], ["w3"], ["w1"], ["w3"]],
            );
        },
    })),
    {
        title: "@long leave the driver's controller if only an unrelated volume fails",
        start: { ...start, pools: { pool: "w1 w2" } },
        async play(scene) {
            scene.apps.add({ ...DB, name: "other", on: ["w2"] });
            scene.apps.add(DB);
            const controller = addController(scene, "csi-nfs-controller");
            addAttachment(scene, "w2", volumeOf(scene, "data-other-0"), { attachError: { message: ERROR } });
            scene.sim.cluster.store.update(RESOURCES.nodes, "w2", (node) => {
                node.spec = { ...node.spec, taints: [{ key: "busy", effect: "PreferNoSchedule" }] };
            });
            scene.sim.getHost("w3").crashingImages.add("db");
            assert.doesNotMatch(await scene.tryUp({ pools: { pool: "w3 w2" } }), /^$|no credentials/);
            assert.deepEqual(controller.nodes, ["w3"]);
        },
    },
]);
