import assert from "node:assert/strict";
import { type AppOptions, RESOURCES } from "../../world/sim";
import { isCordon, isEviction, type Scene } from "../../world/engine/scene";
import { describeScenes } from "../../world/engine/describe-scenes";

const start = { cp: "c1", role: "controller", pools: { pool: "w1 w2 w3" } } as const;
const REPLACED = { pools: { pool: "w4 w5 w6" } };
const FIRST_REPLACED = { pools: { pool: "w4 w2 w3" } };
const REBOOT = { args: { pool: { maintenance: { id: "1", reboot: "always" as const } } } };
const OLD = ["w1", "w2", "w3"];
const SLOW: AppOptions = {
    name: "db",
    kind: "StatefulSet",
    on: OLD,
    volume: "hostPath",
    graceSeconds: 7200,
    shutdownSeconds: 700,
};

function taintedNodes(scene: Scene): string[] {
    return scene.sim.hosts
        .map(({ name }) => name)
        .filter((name) => JSON.stringify(scene.node(name)?.spec ?? {}).includes("departing"));
}

describeScenes("a drain", __filename, [
    {
        title: "gives a terminating pod its grace period, and says so",
        start,
        async play(scene) {
            scene.apps.add(SLOW);
            const startedAt = scene.sim.now;
            await scene.up(FIRST_REPLACED);
            assert.ok(scene.sim.now - startedAt > 700);
            assert.match(scene.log.join("\n"), /waiting for the grace period of default\/db-0 \(up to 7200 s\)/);
            assert.equal(scene.warnings, "");
        },
    },
    {
        title: "keeps the node of a terminating pod with data if an explicit timeout ends first, even the default's",
        start: { ...start, all: { drain: { timeout: 300 } } },
        async play(scene) {
            scene.apps.add(SLOW);
            assert.match(await scene.tryUp(FIRST_REPLACED), /The node stays, because it holds data of default\/db-0/);
            assert.deepEqual(scene.erased, []);
        },
    },
    {
        title: "that a storage operator holds offers a longer timeout before the waiver, and passes with it",
        start: { ...start, plain: true },
        async play(scene) {
            const owner = { apiVersion: "longhorn.io/v1beta2", kind: "InstanceManager" };
            scene.apps.add({ name: "manager", kind: "Custom", owner, on: ["w1"], budget: { minAvailable: 1 } });
            const errors = await scene.tryUp(FIRST_REPLACED);
            const offer = /The node stays.*\n.*remain in the program:\n +drain: { timeout: (\d+) }\nTo erase it/;
            const timeout = Number(offer.exec(errors)?.[1] ?? assert.fail(errors));
            // Longhorn deletes the budget once it has rebuilt the node's last replicas elsewhere.
            scene.sim.world.clock.after(900, () => {
                scene.sim.cluster.store.delete(RESOURCES.budgets, "manager", "default");
            });
            await scene.up({ ...FIRST_REPLACED, all: { drain: { timeout } } });
            assert.deepEqual(scene.erased, ["w1"]);
        },
    },
    {
        title: "lets a rolling reboot pass a pod that uses its whole grace period",
        start: { ...start, pools: { pool: "w1 w2" } },
        async play(scene) {
            const web = scene.apps.add({ name: "web", on: ["w1", "w2"], graceSeconds: 304 });
            await scene.up(REBOOT);
            assert.equal(web.serving, 2);
        },
    },
    {
        title: "of a dropped pool uses the timeout of the remaining pools",
        start: { ...start, pools: { pool: "w1" }, all: { drain: { timeout: 30 } } },
        async play(scene) {
            scene.apps.add({ name: "web", on: ["w1"], startSeconds: 200 });
            const green = { pools: { green: "w2" } };
            assert.match(await scene.tryUp(green), /raise `drain.timeout` on the nodes that remain/);
            await scene.up({ ...green, args: { green: { drain: { timeout: 400 } } } });
        },
    },
    {
        title: "of a dropped pool keeps its grace periods if only other nodes set a timeout",
        start: { ...start, pools: { pool: "w1" }, plane: { drain: { timeout: 310 } } },
        async play(scene) {
            scene.apps.add({ ...SLOW, on: ["w1"] });
            const startedAt = scene.sim.now;
            await scene.up({ pools: { green: "w2" } });
            assert.ok(scene.sim.now - startedAt > 700);
        },
    },
    {
        title: "is refused before the cordon if an ordered StatefulSet would not recreate a pod",
        start,
        async play(scene) {
            const db = scene.apps.add({ name: "db", kind: "StatefulSet", on: OLD, volume: "local", ordered: true });
            scene.sim.getHost("w1").missingImages.add("db");
            scene.sim.world.runAtomically(() => db.pods[0]?.terminate());
            await scene.wait(60);
            assert.match(await scene.tryUp(REBOOT), /would not recreate db-1 while db-0 is not Ready/);
            assert.deepEqual([db.serving, scene.usable], [2, OLD]);
            scene.sim.getHost("w1").missingImages.clear();
            await scene.up(REBOOT);
            assert.equal(db.serving, 3);
        },
    },
    {
        title: "moves each pod once when a whole pool is replaced",
        start,
        async play(scene) {
            const apps = OLD.map((node) => scene.apps.add({ name: `web-${node}`, on: [node] }));
            await scene.up(REPLACED);
            assert.deepEqual(
                [scene.sim.events.filter(isEviction).length, apps.map(({ serving }) => serving)],
                [3, [1, 1, 1]],
            );
        },
    },
    {
        title: "leaves no Node tainted after Ctrl-C",
        start,
        async play(scene) {
            scene.apps.add({ name: "web", on: OLD, startSeconds: 30 });
            let taintedDuringDrain: string[] = [];
            scene.once(isEviction, () => {
                taintedDuringDrain = taintedNodes(scene);
                scene.cancel();
            });
            await scene.tryUp(REPLACED);
            assert.deepEqual([taintedDuringDrain.length, taintedNodes(scene)], [2, []]);
        },
    },
    {
        title: "leaves no Node tainted after the revert of a killed run",
        start,
        async play(scene) {
            scene.apps.add({ name: "web", on: OLD });
            scene.once(isCordon, scene.kill);
            await scene.tryUp({ pools: { green: "w4 w5 w6" } });
            assert.equal(taintedNodes(scene).length, 2);
            await scene.refresh();
            await scene.up();
            assert.deepEqual([taintedNodes(scene), scene.usable], [[], OLD]);
        },
    },
    {
        title: "waits for the label that selects a DaemonSet, and then finds that the DaemonSet fails on the successor",
        start: { ...start, pools: { pool: "w1" } },
        async play(scene) {
            scene.apps.label("w1", { gpu: "true" });
            scene.apps.label("w2", { gpu: "true" }, 45);
            scene.apps.add({ name: "driver", kind: "DaemonSet", nodeSelector: { gpu: "true" } });
            scene.sim.getHost("w2").missingImages.add("driver");
            assert.match(await scene.tryUp({ pools: { pool: "w2" } }), /w2 cannot do its work yet.*\s+.*driver/);
        },
    },
]);
