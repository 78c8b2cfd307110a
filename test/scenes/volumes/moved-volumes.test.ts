// @sampled
import assert from "node:assert/strict";
import type { Matcher } from "../../world/engine/events";
import { MOVE_STEPS } from "../../world/engine/move-steps";
import { isEviction, type Scene } from "../../world/engine/scene";
import { type App, type AppOptions, CLOUDNATIVE_PG, RESOURCES } from "../../world/sim";
import { describeScenes, type SceneCase } from "../../world/engine/describe-scenes";

const drain = { timeout: 60, rules: [{ volumes: "move" }] } as const;
const start = { cp: "c1", role: "controller", pools: { pool: "w1" }, all: { drain } } as const;
const PAIR = { ...start, pools: { pool: "w1 w2" } };
const REPLACED = { pools: { pool: "w4" } };
const DB: AppOptions = { name: "db", kind: "StatefulSet", on: ["w1"], volume: "local" };
const DATA = "/mnt/data-db-0/data";

/** Asserts that the application serves its latest data from these Nodes, and that no move is left unfinished. */
async function assertServesFrom(scene: Scene, app: App, ...nodes: string[]): Promise<void> {
    await scene.wait(20);
    const { store } = scene.sim.cluster;
    assert.deepEqual([app.nodes, app.serving, app.claims.contents.staleReads], [nodes, nodes.length, []]);
    assert.deepEqual(
        store.list(RESOURCES.leases).filter(({ metadata }) => metadata.name.includes(".move.")),
        [],
    );
    assert.deepEqual(
        scene.sim.events.filter(({ kind, detail }) => kind === "problem" || /^DELETE .*claims\//.test(detail)),
        [],
    );
    for (const { spec, metadata } of store.list(RESOURCES.volumes))
        assert.deepEqual([spec?.["persistentVolumeReclaimPolicy"], metadata.deletionTimestamp], ["Delete", undefined]);
}

function scenario(title: string, play: (scene: Scene, db: App) => Promise<void>): SceneCase {
    return { title, start, play: (scene) => play(scene, scene.apps.add(DB)) };
}

describeScenes('drain.rules with volumes: "move"', __filename, [
    {
        title: "moves an operator's database, shards that share a node, and a claim without a pod",
        start: PAIR,
        async play(scene) {
            const pg = scene.apps.add({ ...CLOUDNATIVE_PG, name: "pg", on: ["w1", "w2"] });
            const shards = scene.apps.add({ ...DB, name: "shards", on: ["w1", "w1"], volume: "localByName" });
            const idle = scene.apps.add(DB);
            idle.scale(0);
            await scene.up({ pools: { pool: "w4 w5" } });
            idle.scale(1);
            await assertServesFrom(scene, pg, "w4", "w5");
            await assertServesFrom(scene, shards, "w4", "w4");
            await assertServesFrom(scene, idle, "w4");
            assert.deepEqual([pg.minServing, shards.minServing, scene.warnings], [1, 1, ""]);
        },
    },
    ...(["the plan", "the first copy", "the copy's release"] as const).map((step) =>
        scenario(`waits for a target that is NotReady for a few seconds at ${step}`, async (scene, db) => {
            const isPlan: Matcher = ({ values }) => values?.["body"]?.includes("pulumi-mke-drain-0") === true;
            db.scale(0);
            await scene.up({ pools: { pool: "w1 w4" } });
            await scene.wait(120);
            scene.once(step === "the plan" ? isPlan : MOVE_STEPS[step], () =>
                scene.sim.getHost("w4").units.daemon?.kubelet?.flap(),
            );
            await scene.up({ pools: { pool: "- w4" } });
            db.scale(1);
            await assertServesFrom(scene, db, "w4");
        }),
    ),
    {
        title: "moves a volume between controllers that run workloads",
        start: { cp: "c1 c2 c3", all: { drain } },
        async play(scene) {
            const db = scene.apps.add({ ...DB, on: ["c3"], tolerates: ["node-role.kubernetes.io/control-plane"] });
            await scene.up({ cp: "c1 c2 c4" });
            await assertServesFrom(scene, db, "c4");
        },
    },
    ...Object.entries(MOVE_STEPS).map(([step, matches]) =>
        scenario(`resumes after a kill at ${step}`, async (scene, db) => {
            scene.once(matches, scene.kill);
            await scene.tryUp(REPLACED);
            assert.deepEqual(scene.erased, []);
            await scene.up(REPLACED);
            await assertServesFrom(scene, db, "w4");
        }),
    ),
    ...(["the check without a volume", "the volume's creation"] as const).map((step) =>
        scenario(`reverts a run that was killed at ${step}`, async (scene, db) => {
            scene.once(MOVE_STEPS[step], scene.kill);
            await scene.tryUp(REPLACED);
            await scene.up({ all: { drain: {} } });
            await assertServesFrom(scene, db, "w1");
        }),
    ),
    scenario("moves the volume back from a reverted pool that has no rule", async (scene, db) => {
        scene.once(MOVE_STEPS["the copy's release"], scene.cancel);
        assert.match(await scene.tryUp({ pools: { green: "w4" }, all: { drain: { timeout: 60 } } }), /cancelled/);
        await scene.up();
        await assertServesFrom(scene, db, "w1");
    }),
    {
        title: "keeps the source in every retry if the target dies, although no pod uses the volume",
        start: { ...start, pools: { pool: "w1 w2 w3" } },
        async play(scene) {
            scene.apps.add(DB).scale(0);
            scene.once(MOVE_STEPS["the volume's creation"], () => scene.sim.getHost("w2").powerOff());
            for (const run of [1, 2])
                assert.match(
                    await scene.tryUp({ pools: { pool: "- w2 w3" } }),
                    /last copy .* moved to Node w2/,
                    `run ${run}`,
                );
            assert.deepEqual(scene.erased, []);
        },
    },
    {
        title: "does not switch to the copy of an abandoned move when the source dies later",
        start: PAIR,
        async play(scene) {
            const db = scene.apps.add(DB);
            const shrunk = { pools: { pool: "- w2" } };
            scene.once(MOVE_STEPS["the change to Retain"], scene.kill);
            await scene.tryUp(shrunk);
            scene.sim.cluster.store.update(RESOURCES.nodes, "w1", (node) => {
                node.spec = {};
            });
            await scene.wait(25);
            db.scale(0);
            await scene.wait(15);
            const source = scene.sim.getHost("w1");
            source.powerOff();
            await scene.wait(100);
            await scene.up(shrunk, { env: { PULUMI_MKE_REMOVE_UNREACHABLE: source.address } });
            assert.match(scene.warnings, /an unverified copy .* on w2/);
            db.scale(1);
            await scene.wait(25);
            assert.deepEqual(db.claims.contents.staleReads, []);
        },
    },
    scenario("does not let the rule of a completed backup discard the database's claim", async (scene, db) => {
        db.scale(0);
        await scene.wait(10);
        scene.sim.cluster.store.create(RESOURCES.pods, {
            metadata: { name: "backup", namespace: "default", labels: { app: "backup" } },
            spec: {
                nodeName: "w1",
                restartPolicy: "Never",
                volumes: [{ name: "data", persistentVolumeClaim: { claimName: "data-db-0" } }],
            },
            status: { phase: "Succeeded" },
        });
        await scene.up({
            ...REPLACED,
            all: { drain: { rules: [{ selector: "app=db", volumes: "move" }, { volumes: "discard" }] } },
        });
        db.scale(1);
        await assertServesFrom(scene, db, "w4");
    }),
    {
        title: "advises what lets a move pass a disruption budget",
        start,
        async play(scene) {
            const db = scene.apps.add({ ...DB, budget: { minAvailable: 1 } });
            const error = await scene.tryUp(REPLACED);
            assert.match(error, /set `drain.deleteBlockedPodsAfter`/);
            assert.doesNotMatch(error, /ACCEPT_DEGRADED/);
            await scene.up({ ...REPLACED, all: { drain: { ...drain, deleteBlockedPodsAfter: 10 } } });
            await assertServesFrom(scene, db, "w4");
        },
    },
    scenario("points the volume back after Ctrl-C, and deletes the copy", async (scene, db) => {
        scene.once(MOVE_STEPS["the volume's deletion"], scene.cancel);
        assert.match(await scene.tryUp(REPLACED), /cancelled/);
        await assertServesFrom(scene, db, "w1");
        assert.deepEqual(scene.sim.getHost("w4").files.list("/mnt"), []);
    }),
    scenario("points the volume back if the pod cannot start on the target", async (scene, db) => {
        scene.sim.getHost("w4").mountError = "no such device";
        assert.match(await scene.tryUp(REPLACED), /db-0 is not Ready on w4/);
        await assertServesFrom(scene, db, "w1");
    }),
    scenario(
        "never returns to the old copy after a pod has run on the new one, even if that pod is gone",
        async (scene, db) => {
            scene.once(MOVE_STEPS["the volume's creation"], scene.kill);
            await scene.tryUp(REPLACED);
            await scene.wait(20);
            db.scale(0);
            await scene.wait(20);
            await scene.up(REPLACED);
            db.scale(1);
            await assertServesFrom(scene, db, "w4");
        },
    ),
    scenario("keeps the source if it is written to after the last copy", async (scene, db) => {
        scene.once(MOVE_STEPS["the change to Retain"], () =>
            db.claims.contents.write("data-db-0", scene.sim.getHost("w1"), "late"),
        );
        assert.match(await scene.tryUp(REPLACED), /written to after its last copy/);
        await assertServesFrom(scene, db, "w1");
    }),
    scenario("continues a copy whose connection drops", async (scene, db) => {
        scene.once(MOVE_STEPS["the first copy"], () => scene.sim.world.disconnect(scene.sim.getHost("w1")));
        await scene.up(REPLACED);
        assert.match(scene.log.join("\n"), /copying volumes … resuming/);
        await assertServesFrom(scene, db, "w4");
    }),
    scenario(
        "refuses before the drain without a node, without space, over other content, and for a CSI volume",
        async (scene, db) => {
            const { files, volumes } = scene.sim.getHost("w4");
            assert.match(
                await scene.tryUp({ per: { w1: { nodeName: "renamed" } } }),
                /cannot be moved: no other Node remains/,
            );
            volumes.set("/mnt", 100);
            assert.match(await scene.tryUp(REPLACED), /w4 has 100.0 MiB free/);
            volumes.clear();
            files.write(DATA, "theirs");
            scene.apps.add({ ...DB, name: "zfs", volume: "localCsi" });
            const error = await scene.tryUp(REPLACED);
            assert.match(error, /data-db-0 is not empty/);
            assert.match(error, /not a `local` or `hostPath` directory/);
            assert.deepEqual([scene.sim.events.filter(isEviction), db.minServing, files.text(DATA)], [[], 1, "theirs"]);
        },
    ),
    {
        title: "moves volumes from one node at a time, also when they move again without a rule",
        start: PAIR,
        async play(scene) {
            for (const node of ["w1", "w2"]) scene.apps.add({ ...DB, name: `db-${node}`, on: [node] });
            await scene.up({ pools: { pool: "w3 w4" } });
            const all = { drain: { concurrency: 2 } };
            await scene.up({ all, pools: { pool: "w3 w4" } });
            const steps: string[] = [];
            for (const step of ["the first copy", "the volume's creation"] as const)
                scene.on((event) => MOVE_STEPS[step](event) && steps.at(-1) !== step && steps.push(step));
            await scene.up({ all, pools: { pool: "w5 w6" } });
            assert.deepEqual(steps, Array(2).fill(["the first copy", "the volume's creation"]).flat());
        },
    },
    {
        title: "skips the nodes on which the pod does not fit",
        start: { ...start, pools: { pool: "w1 w2 w3 w4" } },
        async play(scene) {
            const db = scene.apps.add({ ...DB, cpu: 1, nodeSelector: { disk: "fast" } });
            for (const name of ["w1", "w3", "w4"]) scene.apps.label(name, { disk: "fast" });
            scene.apps.add({ name: "busy", on: ["w3"], cpu: 1.5 });
            await scene.up({ pools: { pool: "- w2 w3 w4" } });
            await assertServesFrom(scene, db, "w4");
        },
    },
]);
