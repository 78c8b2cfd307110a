// @sampled
/** A local volume on a reachable host needs a rule or a permission, however broken its node is. */
import assert from "node:assert/strict";
import type { DrainArgs } from "pulumi-mke";
import { makeNotReady } from "../../world/engine/brief-faults";
import { advisedOverride, describeScenes, type SceneCase } from "../../world/engine/describe-scenes";
import { isCommandStart, serviceActionOf } from "../../world/engine/events";
import { resetK0s } from "../../world/engine/manual-changes";
import { markerText } from "../../world/engine/queries";
import type { Scene } from "../../world/engine/scene";
import type { AppOptions } from "../../world/sim";

const start = { cp: "c1", role: "controller", pools: { pool: "w1 w2" } } as const;
const SHRUNK = { pools: { pool: "- w2" } };
const DB: AppOptions = { name: "db", kind: "StatefulSet", on: ["w1"], volume: "local", readiness: "probe" };
const PAIR: AppOptions = { ...DB, on: ["w1", "w2"] };
const STAYS = /it stays in the cluster, because data .*\s+volume .*data-db-0.* exists only on Node/;
const WAIVER = { env: { PULUMI_MKE_ACCEPT_DEGRADED: "w1" } };
const MOVE = { rules: [{ namespace: "default", selector: "app=db", volumes: "move" }] } as const;
const RECREATE = { rules: [{ selector: "app=db", volumes: "recreate", synced: "ready" }] } as const;

const shrunkWith = (drain: DrainArgs) => ({ ...SHRUNK, all: { drain: { timeout: 30, ...drain } } });

async function stopK0s(scene: Scene, name = "w1", app = DB) {
    const db = scene.apps.add(app);
    await scene.wait(30);
    scene.sim.getHost(name).stopService();
    await scene.wait();
    return db;
}

const PERMISSIONS: Record<string, DrainArgs> = {
    'a "discard" rule': { rules: [{ selector: "app=db", volumes: "discard" }] },
    'a "recreate" rule': RECREATE,
    'protection: "none"': { protection: "none" },
};

describeScenes("a broken node with a local volume", __filename, [
    {
        title: "stays in the preview and in `up`, also without a drain, until the advised waiver",
        start,
        async play(scene) {
            await stopK0s(scene);
            assert.match(await scene.preview(SHRUNK), STAYS);
            assert.match(await scene.tryUp(shrunkWith({ enabled: false })), STAYS);
            const error = await scene.tryUp(SHRUNK);
            assert.match(error, STAYS);
            assert.deepEqual(scene.erased, []);
            await scene.up(SHRUNK, advisedOverride(error));
            assert.match(scene.warnings, /strands data.*\s+.*data-db-0/);
            assert.deepEqual(scene.erased, ["w1"]);
        },
    },
    ...Object.entries(PERMISSIONS).map(([permission, drain]): SceneCase => ({
        title: `leaves with ${permission}`,
        start,
        async play(scene) {
            await stopK0s(scene, "w1", PAIR);
            assert.equal(await scene.preview(shrunkWith(drain)), "");
            await scene.up(shrunkWith(drain));
            assert.match(scene.warnings, /strands data.*\s+.*data-db-0/);
            assert.deepEqual(scene.erased, ["w1"]);
        },
    })),
    {
        title: 'stays under "recreate" without a peer',
        start,
        async play(scene) {
            await stopK0s(scene);
            assert.match(await scene.tryUp(shrunkWith(RECREATE)), /no other Node has a replica/);
            assert.deepEqual(scene.erased, []);
        },
    },
    {
        title: 'stays under "recreate" until its peers are synced, which is checked again before the erasure',
        start: { ...start, args: { pool: { hooks: { beforeRemove: ["echo remove"] } } } },
        async play(scene) {
            await stopK0s(scene, "w1", PAIR);
            // A removal disables k0s too, but here that must not count as its irreversible step.
            (scene.sim.getHost("w1").units.installed ?? assert.fail()).enabled = false;
            const { files } = scene.sim.getHost("c1");
            const change = shrunkWith({ rules: [{ volumes: "recreate", synced: ["test -e /synced"] }] });
            assert.match(await scene.tryUp(change), /synced\[0\] exits with 1 for default\/db-1.*Nothing was changed/s);
            files.write("/synced", "");
            scene.once(isCommandStart("echo remove"), () => files.remove("/synced"));
            for (const run of [1, 2]) assert.match(await scene.tryUp(change), /synced\[0\]/, `run ${run}`);
            assert.deepEqual(scene.erased, []);
            files.write("/synced", "");
            await scene.up(change);
        },
    },
    {
        title: "leaves after its dropped resource has stored a rule",
        start: { ...start, plain: true },
        async play(scene) {
            await stopK0s(scene, "w1", PAIR);
            await scene.up({ per: { w1: { drain: RECREATE } } });
            await scene.up({ pools: { pool: "w2" } });
            assert.deepEqual(scene.erased, ["w1"]);
        },
    },
    {
        title: "leaves once the claim has been deleted",
        start,
        async play(scene) {
            (await stopK0s(scene)).deleteClaim("data-db-0");
            await scene.up(SHRUNK);
            assert.deepEqual(scene.erased, ["w1"]);
        },
    },
    {
        title: "stays after a manual reset of k0s, until its files are gone too",
        start,
        async play(scene) {
            await stopK0s(scene);
            resetK0s(scene.sim.getHost("w1"));
            assert.match(await scene.tryUp(SHRUNK), STAYS);
            scene.sim.getHost("w1").files.removeTree("/mnt");
            await scene.up(SHRUNK);
            assert.equal(scene.node("w1"), undefined);
        },
    },
    {
        title: "needs the waiver again after a kill, unless the removal has passed its irreversible step",
        start,
        async play(scene) {
            scene.apps.add(DB);
            makeNotReady(scene, "w1", 36_000);
            await scene.wait();
            scene.once(() => markerText(scene.sim.getHost("w1")).includes('"remove"'), scene.kill);
            await scene.tryUp(SHRUNK, WAIVER);
            assert.match(await scene.tryUp(SHRUNK), STAYS);
            scene.once((event) => serviceActionOf(event) === "stop", scene.kill);
            await scene.tryUp(SHRUNK, WAIVER);
            assert.deepEqual(scene.erased, []);
            await scene.up(SHRUNK);
            assert.deepEqual(scene.erased, ["w1"]);
        },
    },
    {
        title: "is not asked about again once its member has left etcd",
        start: { cp: "c1 c2 c3" },
        async play(scene) {
            await stopK0s(scene, "c3", { ...DB, on: ["c3"] });
            scene.once(() => scene.sim.memberNames().length === 2, scene.kill);
            await scene.tryUp({ cp: "c1 c2" }, { env: { PULUMI_MKE_ACCEPT_DEGRADED: "c3" } });
            assert.deepEqual(scene.erased, []);
            await scene.up({ cp: "c1 c2" });
            assert.deepEqual(scene.erased, ["c3"]);
        },
    },
    ...["c1 c2 c4", "c1 c2 c3=c4"].map((cp): SceneCase => ({
        title: `is removed as advised before the join that it blocks, for the controllers ${cp}`,
        start: { cp: "c1 c2 c3", pools: { pool: "w1" }, plain: true },
        async play(scene) {
            const db = await stopK0s(scene, "c3", { ...DB, on: ["c3"] });
            assert.match(await scene.preview({ cp }), /first remove it in a run that adds no controller/);
            assert.match(await scene.tryUp({ cp }), /first remove it in a run that adds no controller/);
            assert.match(
                await scene.preview({ cp: "c1 c2" }),
                /add to `drain.rules` of every controller that.*\n.*"move" }/,
            );
            await scene.up({ cp: "c1 c2", plane: { drain: MOVE } });
            await scene.up({ cp, plane: { drain: MOVE } });
            assert.deepEqual([scene.erased, db.serving, db.claims.contents.staleReads], [["c3"], 1, []]);
        },
    })),
]);
