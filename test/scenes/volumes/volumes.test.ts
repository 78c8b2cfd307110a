import assert from "node:assert/strict";
import { type AppOptions, ZONE } from "../../world/sim/apps/manifests";
import { isCordon, type Scene } from "../../world/engine/scene";
import { advisedOverride, describeScenes } from "../../world/engine/describe-scenes";

const drain = { timeout: 40 };
const start = { cp: "c1", pools: { pool: "w1 w2" }, all: { drain } };
const REPLACED = { pools: { pool: "w3 w4" } };
const SHRUNK = { pools: { pool: "w1" } };
const ONLY_ON_W2 = /pod default\/db-0, StatefulSet default\/db\) exists only on Node w2/;
const DB: AppOptions = { name: "db", kind: "StatefulSet", on: ["w1", "w2"], volume: "local", readiness: "probe" };
const STORAGE: AppOptions = { ...DB, volume: "hostPath", budget: { minAvailable: 2 } };

describeScenes("data on a node that leaves", __filename, [
    {
        title: "refuses a replacement before the drain; the revert and the advice each finish in one run",
        start,
        async play(scene) {
            const db = scene.apps.add(DB);
            assert.match(await scene.tryUp(REPLACED), /StatefulSet default\/db\) exists only on Node w\d/);
            assert.deepEqual(scene.sim.events.filter(isCordon), []);
            await scene.up();
            assert.deepEqual([scene.usable, db.minServing], [["c1", "w1", "w2"], 2]);
            await scene.up(REPLACED, advisedOverride(await scene.tryUp(REPLACED)));
            assert.match(scene.warnings, /the removal strands data/);
            assert.deepEqual(scene.usable, ["c1", "w3", "w4"]);
        },
    },
    {
        title: "is protected while its StatefulSet is scaled to zero",
        start,
        async play(scene) {
            scene.apps.add(DB).scale(0);
            await scene.wait(30);
            assert.match(await scene.tryUp(REPLACED), /\(claim default\/data-db-\d\) exists only on/);
        },
    },
    {
        title: "refuses a replacement into another zone, and permits one within the zone",
        start,
        async play(scene) {
            for (const name of ["w1", "w2", "w3", "w4"]) scene.apps.label(name, { [ZONE]: name < "w3" ? "a" : "b" });
            const db = scene.apps.add({ ...DB, volume: "zonal" });
            assert.match(await scene.tryUp(REPLACED), /node affinity that no remaining Node matches/);
            assert.equal(db.minServing, 2);
            scene.apps.label("w4", { [ZONE]: "a" });
            await scene.up(REPLACED);
            assert.deepEqual([db.nodes, db.serving], [["w4", "w4"], 2]);
        },
    },
    {
        title: "advises a move for a replicated application",
        start,
        async play(scene) {
            scene.apps.add(DB);
            assert.match(await scene.tryUp(REPLACED), /selector: "app=db", volumes: "move"/);
        },
    },
    {
        title: "advises a move, and no recreation, for a single replica",
        start,
        async play(scene) {
            scene.apps.add({ ...DB, replicas: 1 });
            const error = await scene.tryUp(REPLACED);
            assert.match(error, /volumes: "move"/);
            assert.doesNotMatch(error, /recreate/);
        },
    },
    {
        title: "advises a fix for each kind if a node has both local and zonal volumes",
        start,
        async play(scene) {
            for (const name of ["w1", "w2", "w3", "w4"]) scene.apps.label(name, { [ZONE]: name < "w3" ? "a" : "b" });
            scene.apps.add(DB);
            scene.apps.add({ ...DB, name: "queue", volume: "zonal" });
            const error = await scene.tryUp(REPLACED);
            assert.match(error, /volumes: "move".*\nAdd a node/);
        },
    },
    {
        title: 'is kept in spite of a "recreate" rule if no replica runs on another node',
        start,
        async play(scene) {
            scene.apps.add({ ...DB, on: ["w1", "w1"] });
            const all = { drain: { ...drain, rules: [{ volumes: "recreate", synced: "ready" }] } } as const;
            assert.match(await scene.tryUp({ ...REPLACED, all }), /no other Node has a replica/);
        },
    },
    {
        title: "is kept while k0s restarts on a Node that is still Ready",
        start,
        async play(scene) {
            scene.apps.add(DB);
            await scene.tryUp(REPLACED);
            scene.sim.getHost("w1").stopService();
            await scene.tryUp(REPLACED);
            assert.deepEqual(scene.erased, []);
        },
    },
    {
        title: "stops the shrink of the shortest program, in the preview and in `up`, if it is a database's only volume",
        start: { plain: true, cp: "c1", pools: { pool: "w1 w2" } },
        async play(scene) {
            const db = scene.apps.add({ ...DB, on: ["w2"] });
            assert.match(await scene.preview(SHRUNK), ONLY_ON_W2);
            assert.match(await scene.tryUp(SHRUNK), ONLY_ON_W2);
            assert.deepEqual([scene.erased, db.minServing], [[], 1]);
        },
    },
    {
        title: "is kept when the drain times out, as is a pod that its budget holds",
        start: { ...start, all: { drain } },
        async play(scene) {
            const db = scene.apps.add({ ...DB, on: ["w2"] });
            assert.match(await scene.tryUp(SHRUNK), ONLY_ON_W2);
            const web = scene.apps.add({ name: "web", on: ["w1", "w2"], budget: { minAvailable: 2 } });
            assert.match(await scene.tryUp({ pools: { pool: "- w2" } }), /it still runs default\/web-/);
            assert.deepEqual([scene.erased, db.minServing, web.minServing], [[], 1, 2]);
        },
    },
    {
        title: 'is named in a warning in a shrink under drain.protection: "none"',
        start,
        async play(scene) {
            scene.apps.add({ ...DB, on: ["w2"] });
            await scene.up({ ...SHRUNK, all: { drain: { ...drain, protection: "none" } } });
            assert.match(scene.warnings, ONLY_ON_W2);
        },
    },
    {
        title: "does not keep a dead node",
        start: { ...start, all: { onUnreachable: "remove-from-cluster" } },
        async play(scene) {
            scene.apps.add({ ...DB, budget: { minAvailable: 2 } });
            scene.sim.getHost("w2").powerOff();
            await scene.wait();
            await scene.up({ pools: { pool: "w1 w3" } });
            assert.match(scene.warnings, /exists only on Node w2/);
        },
    },
    {
        title: "does not stop destroy",
        start: { ...start, plane: { onDestroy: "reset" } },
        async play(scene) {
            scene.apps.add({ ...DB, budget: { minAvailable: 2 } });
            assert.equal(await scene.destroy(), "");
        },
    },
    ...[{ protection: "none" as const }, { deleteBlockedPodsAfter: 10 }].map((permission) => ({
        title: `is kept while a budget holds its pod, until the program specifies ${JSON.stringify(permission)}`,
        start,
        async play(scene: Scene) {
            const storage = scene.apps.add(STORAGE);
            assert.match(await scene.tryUp(SHRUNK), /disruption budget[^]*holds data of default\/db-1/);
            assert.deepEqual([scene.usable, storage.minServing], [["c1", "w1", "w2"], 2]);
            await scene.up({ ...SHRUNK, all: { drain: { ...drain, ...permission } } });
            assert.deepEqual(scene.erased, ["w2"]);
        },
    })),
]);
