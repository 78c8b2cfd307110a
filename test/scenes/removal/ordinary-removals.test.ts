import assert from "node:assert/strict";
import { ARGO_WORKFLOW, CLOUDNATIVE_PG, RESOURCES, SPARK_APPLICATION, TEKTON_TASK, ZONE } from "../../world/sim";
import { isCordon, isEviction, type Scene } from "../../world/engine/scene";
import { describeScenes, type SceneCase } from "../../world/engine/describe-scenes";

const REPLACED = { pools: { pool: "w3 w4" } };
const SHRUNK = { pools: { pool: "w1" } };
const OLD = ["w1", "w2"];

/** Like k0s's CoreDNS: one replica on a single Node, and otherwise two that may not share a Node. */
function addCoreDns(scene: Scene) {
    const wanted = () => Math.max(1, Math.min(2, scene.sim.cluster.store.list(RESOURCES.nodes).length));
    const app = scene.apps.add({ name: "coredns", namespace: "kube-system", replicas: wanted(), antiAffinity: true });
    const reconcile = () => {
        if (app.replicas !== wanted()) app.scale(wanted());
        scene.sim.world.clock.after(10, reconcile);
    };
    reconcile();
    return app;
}

/** Runs `up`, and returns its duration in simulated seconds. */
async function timedUp(scene: Scene, changes: Parameters<Scene["up"]>[0]): Promise<number> {
    const startedAt = scene.sim.now;
    await scene.up(changes);
    return scene.sim.now - startedAt;
}

const REQUESTS: Record<string, (scene: Scene) => Promise<void>> = {
    async "deletes a GPU pool whose DaemonSet runs nowhere else"(scene) {
        scene.apps.label("w3", { "nvidia.com/gpu.present": "true" });
        await scene.up({ pools: { pool: "w1 w2", gpu: "w3" } });
        const driver = scene.apps.add({
            name: "driver",
            kind: "DaemonSet",
            nodeSelector: { "nvidia.com/gpu.present": "true" },
        });
        assert.equal(driver.serving, 1);
        await scene.up();
        assert.deepEqual(scene.erased, ["w3"]);
    },
    async "scales the only pool to zero together with its workloads"(scene) {
        addCoreDns(scene);
        scene.apps.add({ name: "web", on: OLD }).scale(0);
        await scene.up({ pools: { pool: "" } });
        assert.deepEqual(scene.erased.sort(), OLD);
    },
    async "takes CoreDNS from two Nodes to one, and replaces that one, without a warning"(scene) {
        const dns = addCoreDns(scene);
        await scene.up(SHRUNK);
        assert.doesNotMatch(scene.warnings, /coredns/);
        await scene.up({ pools: { pool: "w3" }, all: { hooks: { afterAdd: ["sleep 40"] } } });
        assert.doesNotMatch(scene.warnings, /coredns/);
        assert.equal(dns.minServing, 1);
    },
    async "does not wait for Argo Workflows, Tekton and Spark pods"(scene) {
        for (const [index, preset] of [ARGO_WORKFLOW, TEKTON_TASK, SPARK_APPLICATION].entries())
            scene.apps.add({ ...preset, name: `batch${index}`, on: ["w2"], runSeconds: 1e6 });
        assert.ok((await timedUp(scene, SHRUNK)) < 50);
        assert.equal(scene.warnings, "");
    },
    async "moves a leader whose standby is never Ready"(scene) {
        const app = scene.apps.add({ name: "source", on: OLD, hasStandby: true });
        await scene.wait(100);
        assert.ok((await timedUp(scene, REPLACED)) < 200);
        assert.equal(app.serving, 1);
    },
    async "ignores ephemeral claims, empty released volumes and network volumes"(scene) {
        scene.apps.add({ name: "cache", on: OLD, volume: "ephemeral" });
        scene.apps.add({ name: "files", kind: "StatefulSet", on: OLD, volume: "network" });
        const former = scene.apps.add({
            name: "old",
            kind: "StatefulSet",
            on: ["w1"],
            volume: "local",
            reclaimPolicy: "Retain",
        });
        former.scale(0);
        await scene.wait(30);
        former.deleteClaim("data-old-0");
        scene.sim.getHost("w1").files.removeContent("/mnt/data-old-0");
        await scene.up(REPLACED);
        assert.equal(scene.warnings, "");
    },
    async "moves a single replica whose rollout is stuck"(scene) {
        const web = scene.apps.add({ name: "web", on: ["w2"] });
        scene.sim.getHost("w1").missingImages.add("web");
        web.rollOut();
        await scene.wait(20);
        assert.deepEqual([web.nodes, web.serving], [OLD, 1]);
        scene.once(isCordon, () => scene.sim.getHost("w1").missingImages.clear());
        await scene.up(SHRUNK);
    },
    async "accepts an operator that is scaled down during the drain"(scene) {
        const pg = scene.apps.add({ ...CLOUDNATIVE_PG, name: "pg", on: OLD, volume: "network" });
        scene.once(isEviction, () => pg.scale(1));
        await scene.up(SHRUNK);
        assert.equal(scene.warnings, "");
    },
    async "replaces workers that have fewer places than a workload has replicas, also after a kill"(scene) {
        const apps = [{ antiAffinity: true }, { cpu: 1.5 }].map((limit, index) =>
            scene.apps.add({ name: `web${index}`, replicas: 3, ...limit }),
        );
        scene.once(isCordon, scene.kill);
        await scene.tryUp(REPLACED);
        await scene.up(REPLACED);
        assert.deepEqual([scene.warnings, apps.map(({ serving }) => serving)], ["", [2, 2]]);
    },
    async "waits for a zone label that reaches the new Nodes late"(scene) {
        for (const name of OLD) scene.apps.label(name, { [ZONE]: "a" });
        for (const name of ["w3", "w4"]) scene.apps.label(name, { [ZONE]: "a" }, 50);
        const db = scene.apps.add({ name: "db", kind: "StatefulSet", on: OLD, volume: "zonal" });
        await scene.up(REPLACED);
        assert.deepEqual([db.serving, db.minServing], [2, 1]);
    },
};

describeScenes(
    "an ordinary removal",
    __filename,
    Object.entries(REQUESTS).map(([title, play]): SceneCase => ({
        title,
        start: { cp: "c1", role: "controller", pools: { pool: "w1 w2" } },
        play,
    })),
);
