// @sampled
import assert from "node:assert/strict";
import { type App, type AppOptions, CLOUDNATIVE_PG, type SimEvent } from "../../world/sim";
import { isEviction, isReset, type Scene } from "../../world/engine/scene";
import { describeScenes } from "../../world/engine/describe-scenes";

const drain = { timeout: 150, rules: [{ volumes: "recreate", synced: "ready" }] } as const;
const start = { cp: "c1", role: "controller", pools: { pool: "w1 w2 w3" }, all: { drain } } as const;
const REPLACED = { pools: { pool: "w4 w5 w6" } };
const OLD = ["w1", "w2", "w3"];
const NEW = ["w4", "w5", "w6"];
const DB: AppOptions = {
    name: "db",
    kind: "StatefulSet",
    on: OLD,
    volume: "local",
    readiness: "probe",
    antiAffinity: true,
    startSeconds: 20,
};
const PG: AppOptions = { ...CLOUDNATIVE_PG, name: "pg", on: OLD };

function isClaimDeletion({ detail }: SimEvent): boolean {
    return /^DELETE .*\/persistentvolumeclaims\//.test(detail);
}

/** How many pods of the application served at each reset. */
function servingAtResets(scene: Scene, app: App): number[] {
    const counts: number[] = [];
    scene.on((event) => isReset(event) && counts.push(app.serving));
    return counts;
}

describeScenes('a "recreate" rule', __filename, [
    ...Object.entries({ "a StatefulSet": DB, "an operator's database": PG }).flatMap(([what, options]) => [
        {
            title: `moves ${what} one replica at a time, whatever drain.concurrency is`,
            start: { ...start, all: { drain: { ...drain, concurrency: 3 } } },
            async play(scene: Scene) {
                const db = scene.apps.add(options);
                await scene.up(REPLACED);
                assert.deepEqual([db.nodes, db.serving, db.minServing], [NEW, 3, 2]);
                assert.match(scene.warnings, /^(.*claim \S+ was deleted, for its peers to restore\n?){3}$/);
                assert.equal(scene.sim.events.filter(isClaimDeletion).length, 3);
            },
        },
        ...Object.entries({ eviction: isEviction, "claim's deletion": isClaimDeletion }).map(([moment, matches]) => ({
            title: `resumes the move of ${what} after a kill at the first ${moment}`,
            start,
            async play(scene: Scene) {
                const db = scene.apps.add(options);
                scene.once(matches, scene.kill);
                await scene.tryUp(REPLACED);
                await scene.up(REPLACED);
                assert.deepEqual([db.nodes, db.serving, db.minServing], [NEW, 3, 2]);
            },
        })),
    ]),
    {
        title: "erases a node only once the new replica is Ready",
        start,
        async play(scene) {
            const counts = servingAtResets(scene, scene.apps.add({ ...PG, startSeconds: 90 }));
            await scene.up({ pools: { pool: "w4 w2 w3" } });
            assert.deepEqual(counts, [3]);
        },
    },
    {
        title: "deletes no second claim while the first copy does not start",
        start,
        async play(scene) {
            const db = scene.apps.add(DB);
            for (const name of NEW) scene.sim.getHost(name).missingImages.add("db");
            for (const run of [1, 2]) assert.match(await scene.tryUp(REPLACED), /db has 2 of 3/, `run ${run}`);
            assert.deepEqual(
                [scene.sim.events.filter(isClaimDeletion).length, db.minServing, scene.erased],
                [1, 2, []],
            );
        },
    },
    {
        title: "refuses a degraded database without offering to give up its remaining replicas",
        start,
        async play(scene) {
            const db = scene.apps.add(DB);
            scene.sim.getHost("w3").missingImages.add("db");
            scene.sim.world.runAtomically(() => db.pods[2]?.terminate());
            await scene.wait(30);
            const error = await scene.tryUp({ pools: { pool: "w4 w5 w3" } });
            assert.match(error, /its peers are missing or not Ready[^]*Get the other replicas Ready first/);
            assert.doesNotMatch(error, /ACCEPT_DEGRADED/);
            assert.deepEqual([scene.sim.events.filter(isClaimDeletion), db.serving], [[], 2]);
        },
    },
    {
        title: "offers to give up only the node with an unreplicated volume, not the database beside it",
        start,
        async play(scene) {
            scene.apps.add(DB);
            scene.apps.add({ ...DB, name: "cache", on: ["w1"] });
            assert.match(await scene.tryUp(REPLACED), /PULUMI_MKE_ACCEPT_DEGRADED=w1 pulumi up$/m);
        },
    },
    {
        title: "keeps the claim if a peer fails during the drain",
        start,
        async play(scene) {
            const db = scene.apps.add(DB);
            scene.once(isEviction, () => {
                scene.sim.getHost("w2").missingImages.add("db");
                db.pods[1]?.terminate();
            });
            assert.match(await scene.tryUp({ pools: { pool: "w4 w2 w3" } }), /waits until the other replicas/);
            await scene.wait(60);
            assert.deepEqual([scene.sim.events.filter(isClaimDeletion), db.serving], [[], 2]);
        },
    },
    {
        title: "never deletes the claim of a single replica in a shrink",
        start,
        async play(scene) {
            const db = scene.apps.add({ ...DB, on: ["w3"] });
            assert.match(await scene.tryUp({ pools: { pool: "w1 w2" } }), /no other Node has a replica/);
            assert.deepEqual([scene.erased, db.minServing], [[], 1]);
        },
    },
    {
        title: "moves two replicas of one node one after the other",
        start,
        async play(scene) {
            const db = scene.apps.add({ ...DB, on: ["w1", "w1", "w2"], antiAffinity: false });
            const servingAtDeletions: number[] = [];
            scene.on((event) => isClaimDeletion(event) && servingAtDeletions.push(db.serving));
            await scene.up({ pools: { pool: "w4 w2 w3" } });
            assert.deepEqual([servingAtDeletions, db.serving, db.minServing], [[2, 2], 3, 2]);
        },
    },
    {
        title: "counts the sibling StatefulSets of one custom resource as peers",
        start,
        async play(scene) {
            const parent = { apiVersion: "example.com/v1", kind: "Database", name: "db" };
            const members = OLD.map((node) => scene.apps.add({ ...DB, name: `db-${node}`, on: [node], parent }));
            const servingAtDeletions: number[] = [];
            const serving = () => members.reduce((sum, member) => sum + member.serving, 0);
            scene.on((event) => isClaimDeletion(event) && servingAtDeletions.push(serving()));
            await scene.up(REPLACED);
            assert.deepEqual([servingAtDeletions, serving()], [[2, 2, 2], 3]);
        },
    },
    {
        title: "waits after the successor's join in a delete-first replacement",
        start,
        async play(scene) {
            const db = scene.apps.add(DB);
            const counts = servingAtResets(scene, db);
            await scene.up({ per: { w1: { nodeName: "renamed" } } });
            assert.deepEqual([counts, db.nodes, db.serving], [[2], ["renamed", "w2", "w3"], 3]);
        },
    },
    {
        title: "deletes no claim in a retry from which the permission was removed",
        start,
        async play(scene) {
            const db = scene.apps.add(DB);
            scene.once(isEviction, scene.kill);
            await scene.tryUp(REPLACED);
            assert.match(await scene.tryUp({ ...REPLACED, all: { drain: {} } }), /exists only on/);
            await scene.wait(60);
            assert.deepEqual([scene.sim.events.filter(isClaimDeletion), db.serving], [[], 3]);
        },
    },
    {
        title: "restores all replicas in the revert of a run that was killed after a claim's deletion",
        start,
        async play(scene) {
            const pg = scene.apps.add(PG);
            scene.once(isClaimDeletion, scene.kill);
            await scene.tryUp({ pools: { pool: "w4 w2 w3" } });
            await scene.up();
            await scene.wait(60);
            assert.deepEqual([pg.nodes, pg.serving, pg.minServing], [OLD, 3, 2]);
        },
    },
]);
