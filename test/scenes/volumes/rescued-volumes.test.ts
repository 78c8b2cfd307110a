// @sampled
import assert from "node:assert/strict";
import { MOVE_STEPS } from "../../world/engine/move-steps";
import type { Scene } from "../../world/engine/scene";
import type { App, AppOptions } from "../../world/sim";
import { advisedOverride, describeScenes, type SceneCase } from "../../world/engine/describe-scenes";

const drain = { timeout: 60, rules: [{ selector: "app=db", volumes: "move" }] } as const;
const start = { cp: "c1", role: "controller", pools: { pool: "w1 w2" }, all: { drain } } as const;
const REPLACED = { pools: { pool: "w4 w2" } };
const DB: AppOptions = { name: "db", kind: "StatefulSet", on: ["w1"], volume: "local" };

async function stopK0s(scene: Scene, names: string[], seconds = 90): Promise<void> {
    for (const name of names) scene.sim.getHost(name).stopService();
    await scene.wait(seconds);
}

async function assertServesFrom(scene: Scene, app: App, ...nodes: string[]): Promise<void> {
    await scene.wait(30);
    assert.deepEqual([app.nodes, app.serving, app.claims.contents.staleReads], [nodes, nodes.length, []]);
}

function afterStop(title: string, play: (scene: Scene, db: App) => Promise<void>, seconds?: number): SceneCase {
    return {
        title,
        start,
        async play(scene) {
            const db = scene.apps.add(DB);
            await stopK0s(scene, ["w1"], seconds);
            await play(scene, db);
        },
    };
}

describeScenes("the volumes of a broken node", __filename, [
    ...[1, 900].map((seconds) =>
        afterStop(
            `move ${seconds} s after k0s has stopped`,
            async (scene, db) => {
                await scene.up({ pools: { pool: "- w2" } });
                assert.match(scene.log.join("\n"), /moved claim default\/data-db-0 .* to w2/);
                await assertServesFrom(scene, db, "w2");
            },
            seconds,
        ),
    ),
    ...Object.entries(MOVE_STEPS).map(([step, matches]) =>
        afterStop(`move after a kill at ${step}`, async (scene, db) => {
            scene.once(matches, scene.kill);
            await scene.tryUp(REPLACED);
            assert.deepEqual(scene.erased, []);
            await scene.up(REPLACED);
            await assertServesFrom(scene, db, "w4");
        }),
    ),
    afterStop("stay if the containers cannot be stopped, until the override gives them up", async (scene, db) => {
        scene.sim.getHost("w1").failingScripts.set("stop-pods", "these processes of pods cannot be stopped: 42");
        const error = await scene.tryUp(REPLACED);
        assert.match(error, /cannot be stopped/);
        assert.deepEqual([scene.erased, db.nodes], [[], ["w1"]]);
        await scene.up(REPLACED, advisedOverride(error));
        assert.match(scene.warnings, /strands the volumes/);
    }),
    afterStop("keep their node, unchanged, if no other node has room", async (scene) => {
        for (const name of ["w2", "w4"]) scene.sim.getHost(name).volumes.set("/mnt", 100);
        assert.match(await scene.tryUp(REPLACED), /cannot be moved.*Nothing was changed/s);
    }),
    afterStop("keep their node in every retry if the target dies after the switch", async (scene) => {
        scene.once(MOVE_STEPS["the volume's creation"], () => scene.sim.getHost("w4").powerOff());
        for (const run of [1, 2]) assert.match(await scene.tryUp(REPLACED), /last copy/, `run ${run}`);
        assert.deepEqual(scene.erased, []);
    }),
    afterStop("serve again if a cancelled removal is reverted", async (scene, db) => {
        scene.once(MOVE_STEPS["the last copy"], scene.cancel);
        assert.match(await scene.tryUp({ pools: { pool: "- w2" } }), /cancelled.*program and run `pulumi up`/s);
        await scene.up();
        await assertServesFrom(scene, db, "w1");
    }),
    afterStop("serve again if a cancelled replacement is reverted as advised", async (scene, db) => {
        scene.once(MOVE_STEPS["the last copy"], scene.cancel);
        assert.match(await scene.tryUp(REPLACED), /cancelled.*`k0s start`/s);
        scene.sim.getHost("w1").startService();
        await scene.wait(30);
        await scene.refresh();
        await scene.up();
        await assertServesFrom(scene, db, "w1");
    }),
    ...[["w1"], ["w2"], ["w1", "w2"]].map((broken): SceneCase => ({
        title: `move with those of an ordered StatefulSet's other node, if k0s has stopped on ${broken.join(" and ")}`,
        start,
        async play(scene) {
            const db = scene.apps.add({ ...DB, on: ["w1", "w2"], budget: { minAvailable: 1 } });
            await stopK0s(scene, broken);
            await scene.up({ pools: { pool: "w4 w5" } });
            await assertServesFrom(scene, db, "w4", "w5");
        },
    })),
    {
        title: "move without a rule if they have moved before, even right after k0s has stopped",
        start,
        async play(scene) {
            const db = scene.apps.add(DB);
            const all = { drain: { timeout: 60 } };
            await scene.up(REPLACED);
            await scene.up({ ...REPLACED, all });
            await stopK0s(scene, ["w4"], 1);
            await scene.up({ pools: { pool: "- w2" }, all });
            await assertServesFrom(scene, db, "w2");
        },
    },
    {
        title: "move off a controller, after it has left etcd",
        start: { cp: "c1 c2 c3 c4", all: { drain } },
        async play(scene) {
            const db = scene.apps.add({ ...DB, on: ["c4"], tolerates: ["node-role.kubernetes.io/control-plane"] });
            await stopK0s(scene, ["c4"]);
            scene.once(MOVE_STEPS["the last copy"], scene.kill);
            await scene.tryUp({ cp: "c1 c2 c3" });
            assert.deepEqual([scene.sim.memberNames().sort(), scene.erased], [["c1", "c2", "c3"], []]);
            await scene.up({ cp: "c1 c2 c3" });
            await assertServesFrom(scene, db, "c1");
        },
    },
]);
