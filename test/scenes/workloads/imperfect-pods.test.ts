import assert from "node:assert/strict";
import { isEviction, type Scene } from "../../world/engine/scene";
import { launchUnmanaged } from "../../world/sim";
import { RESOURCES } from "../../world/sim/model/store";
import { advisedOverride, describeScenes } from "../../world/engine/describe-scenes";

const start = { cp: "c1", role: "controller", pools: { pool: "w1 w2" } } as const;
const DROP = { pools: { pool: "w1" } };
const REPLACE = { pools: { pool: "w1 w4" } };
const REBOOT = { per: { w2: { maintenance: { id: "1", reboot: "always" } } } } as const;
const DB = { name: "db", kind: "StatefulSet", on: ["w2"] } as const;

function setFinalizers({ sim }: Scene, pod: string, finalizers: string[]): void {
    sim.cluster.store.update(RESOURCES.pods, pod, ({ metadata }) => (metadata.finalizers = finalizers), "default");
}

describeScenes("a drain among imperfect pods", __filename, [
    {
        title: "passes a pod that only a finalizer keeps, but names one that its StatefulSet cannot recreate",
        start,
        async play(scene) {
            scene.sim.addPod("w2", { name: "orphan", finalizers: ["example.com/gone"] });
            scene.apps.add(DB);
            setFinalizers(scene, "db-0", ["example.com/hold"]);
            const error = await scene.tryUp({ ...DROP, all: { drain: { timeout: 20 } } });
            assert.match(error, /db-0 is still on w2: waiting for finalizers: example.com\/hold/);
            assert.deepEqual(scene.erased, []);
            setFinalizers(scene, "db-0", []);
            await scene.up(DROP);
            assert.deepEqual(scene.erased, ["w2"]);
        },
    },
    {
        title: "waits for slow pods that a budget releases one by one",
        start,
        async play(scene) {
            scene.apps.add({ name: "jvm", on: ["w2", "w2", "w2"], startSeconds: 360, budget: { maxUnavailable: 1 } });
            await scene.up(DROP);
        },
    },
    {
        title: "keeps the last slow replica until another is Ready, within an explicit timeout",
        start,
        async play(scene) {
            const app = scene.apps.add({ name: "jvm", on: ["w2", "w2"], startSeconds: 400 });
            assert.match(await scene.tryUp({ ...DROP, all: { drain: { timeout: 20 } } }), /gave up waiting/);
            await scene.up(DROP);
            assert.equal(app.minServing, 1);
        },
    },
    {
        title: "is refused before any eviction if a shrink leaves too little room, unless a new machine may bring some",
        start: { ...start, pools: { pool: "w1 w2 w3" } },
        async play(scene) {
            const app = scene.apps.add({ name: "api", on: ["w1", "w2", "w3"], cpu: 0.8 });
            assert.equal(await scene.preview({ pools: { pool: "w1 w2" } }), "");
            assert.match(await scene.preview(DROP), /too little free cpu for 2 pods/);
            app.scale(6);
            await scene.wait(20);
            assert.equal(await scene.preview(REPLACE), "");
            assert.match(
                await scene.tryUp({ pools: { pool: "w1 w2" }, all: { drain: { timeout: 10 } } }),
                /too little free cpu/,
            );
            assert.equal(scene.sim.events.some(isEviction), false);
        },
    },
    {
        title: "waits for an autoscaler outside the cluster if a lasting join token for workers exists",
        start,
        async play(scene) {
            const { sim } = scene;
            const createToken = (role: "worker" | "controller", seconds: number) =>
                sim.world.runAtomically(() =>
                    sim.cluster.createToken(role, { host: "192.0.2.1", port: 6443 }, seconds),
                );
            const app = scene.apps.add({ name: "api", on: ["w1", "w2"], cpu: 1.5 });
            createToken("controller", 0);
            createToken("worker", 30 * 60);
            createToken("worker", 10);
            await scene.wait(20);
            assert.match(await scene.preview(DROP), /too little free cpu/);
            createToken("worker", 0);
            assert.equal(await scene.preview(DROP), "");
            scene.once(isEviction, () => sim.world.clock.after(30, () => launchUnmanaged(sim, "auto1")));
            await scene.up(DROP);
            assert.deepEqual([scene.erased, app.serving], [["w2"], 2]);
        },
    },
    {
        title: "fails the preview for a plain StatefulSet's budget, unless the removal is waived",
        start,
        async play(scene) {
            scene.apps.add({ ...DB, budget: { minAvailable: 1 } });
            assert.match(await scene.preview(DROP), /budget default\/db holds db-0/);
            assert.equal(await scene.preview(DROP, { env: { PULUMI_MKE_ACCEPT_DEGRADED: "w2" } }), "");
        },
    },
    {
        title: "fails the preview of a reboot if an ordered StatefulSet would not recreate a pod, until the advised override",
        start,
        async play(scene) {
            scene.sim.getHost("w1").missingImages.add("db");
            scene.apps.add({ ...DB, on: ["w1", "w2"], ordered: true });
            const error = await scene.preview(REBOOT);
            assert.match(error, /would not recreate db-1/);
            assert.equal(await scene.preview(REBOOT, advisedOverride(error)), "");
        },
    },
    {
        title: "fails the preview of a replacement if the Ready worker has no SSH, until the advised permission",
        start,
        async play(scene) {
            scene.sim.getHost("w2").addFirewallRule({ port: 22 });
            const error = await scene.preview(REPLACE);
            assert.match(error, /the host is unreachable/);
            assert.equal(await scene.preview(REPLACE, advisedOverride(error)), "");
        },
    },
    {
        title: "keeps the node if the replacement of a pod that a finalizer keeps cannot start",
        start,
        async play(scene) {
            const { pods } = scene.apps.add({ name: "api", on: ["w2"] });
            for (const { object } of pods) setFinalizers(scene, object.metadata.name, ["example.com/hold"]);
            scene.sim.getHost("w1").missingImages.add("api");
            assert.match(await scene.tryUp({ ...DROP, all: { drain: { timeout: 20 } } }), /is not Ready on w1/);
            assert.deepEqual(scene.erased, []);
        },
    },
]);
