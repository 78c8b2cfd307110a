// @sampled
import assert from "node:assert/strict";
import { describeScenes } from "../../world/engine/describe-scenes";
import type { Matcher } from "../../world/engine/events";
import { leftovers, taintKeysOf } from "../../world/engine/leftovers";
import { isCordon, isEviction, type Scene, type SceneStart } from "../../world/engine/scene";
import { editNode } from "../../world/engine/undeclared";
import { RESOURCES, type SimHost } from "../../world/sim";
import type { AppOptions } from "../../world/sim/apps/manifests";

const TAINT = "pulumi-mke/putting-back";
const start: SceneStart = { cp: "c1", role: "controller", plain: "by position", pools: { pool: "w1" } };
const QUICK: SceneStart = { ...start, all: { drain: { timeout: 60 } } };
const REPLACED = { pools: { pool: "w3" } };
const DB: AppOptions = { name: "db", kind: "StatefulSet", on: ["w1"], volume: "network", readiness: "probe" };
const NO_NFS = "bad option; you might need a /sbin/mount.nfs helper program";

const isTainting: Matcher = ({ values }) => values?.["body"]?.includes(TAINT) === true;
const isPodDeletion: Matcher = ({ detail }) => /^DELETE .*\/pods\/db-/.test(detail);

function taintedNodes(scene: Scene): string[] {
    const nodes = scene.sim.cluster.store.list(RESOURCES.nodes);
    return nodes.filter((node) => taintKeysOf(node).includes(TAINT)).map(({ metadata }) => metadata.name);
}

type Faults = Readonly<Record<string, readonly [(host: SimHost) => void, RegExp]>>;

/** The faults that the pull before the eviction of a single replica does not find. */
const START_FAULTS: Faults = {
    "cannot mount its volume": [(host) => (host.mountError = NO_NFS), /FailedMount: .*mount\.nfs/],
    "keeps exiting": [(host) => host.crashingImages.add("db"), /exited with code 1/],
};
const FAULTS: Faults = {
    "cannot be pulled": [(host) => host.missingImages.add("db"), /ImagePullBackOff/],
    ...START_FAULTS,
};

describeScenes("putting pods back after a failed replacement", __filename, [
    ...Object.entries(START_FAULTS).map(([what, [damage, cause]]) => ({
        title: `returns a pod that ${what}, within a minute of the default timeout`,
        start: { ...start, plain: false, pools: { pool: "w1 w2" } },
        async play(scene: Scene) {
            const db = scene.apps.add({ ...DB, budget: { maxUnavailable: 1 } });
            for (const name of ["w2", "w3", "w4"]) damage(scene.sim.getHost(name));
            let [tainted, servingInTime]: [string[], number] = [[], 0];
            scene.once(isPodDeletion, () => (tainted = taintedNodes(scene)));
            scene.once(isEviction, () => scene.sim.world.clock.after(360, () => (servingInTime = db.serving)));
            const errors = await scene.tryUp({ pools: { pool: "w3 w4" } });
            assert.match(
                errors,
                /StatefulSet default\/db did not start on w\d \(.*\)\. It was put back, and serves again on w1/,
            );
            assert.match(errors, cause);
            await scene.wait(60);
            assert.deepEqual([db.nodes, servingInTime, tainted, taintedNodes(scene)], [["w1"], 1, ["w3", "w4"], []]);
            assert.ok(scene.sim.events.filter(isCordon).every(({ detail }) => /\/w[12]$/.test(detail)));
        },
    })),
    {
        title: "returns the pods of two concurrent drains",
        start: {
            ...start,
            pools: { pool: "w1 w2" },
            all: { drain: { timeout: 60, concurrency: 2 } },
        },
        async play(scene) {
            const apps = [scene.apps.add(DB), scene.apps.add({ ...DB, name: "db2", on: ["w2"], graceSeconds: 30 })];
            for (const name of ["w3", "w4"]) scene.sim.getHost(name).mountError = NO_NFS;
            assert.equal((await scene.tryUp({ pools: { pool: "w3 w4" } })).match(/serves again on w[12]/g)?.length, 2);
            assert.deepEqual([apps.map(({ serving }) => serving), taintedNodes(scene)], [[1, 1], []]);
        },
    },
    {
        title: "returns a pod whose mount has only timed out, once the program's own timeout has passed",
        start: { ...start, all: { drain: { timeout: 150 } } },
        async play(scene) {
            scene.apps.add(DB);
            scene.sim.getHost("w3").mountError = "rpc error: code = DeadlineExceeded";
            assert.match(await scene.tryUp(REPLACED), /DeadlineExceeded\)\. It was put back, and serves again on w1/);
        },
    },
    {
        title: "finishes in one run on a corrected machine",
        start: QUICK,
        async play(scene) {
            const db = scene.apps.add({ ...DB, kind: "Deployment" });
            scene.sim.getHost("w3").mountError = NO_NFS;
            assert.match(await scene.tryUp(REPLACED), /serves again on w1/);
            await scene.up({ pools: { pool: "w4" } });
            assert.deepEqual([db.nodes, scene.usable, leftovers(scene.sim, ["w4"])], [["w4"], ["w4"], []]);
        },
    },
    ...Object.entries(FAULTS).map(([what, [damage]]) => ({
        title: `finishes in one run on corrected machines, although a second replica ${what}`,
        start: { ...QUICK, pools: { pool: "w1 w2" } },
        async play(scene: Scene) {
            const db = scene.apps.add({ ...DB, on: ["w1", "w2"], budget: { maxUnavailable: 1 } });
            for (const name of ["w3", "w4"]) damage(scene.sim.getHost(name));
            assert.match(await scene.tryUp({ pools: { pool: "w3 w4" } }), /db has 1 of 2 Ready/);
            await scene.up({ pools: { pool: "w5 w6" } });
            assert.deepEqual([scene.usable, db.serving, db.minServing], [["w5", "w6"], 2, 1]);
        },
    })),
    {
        title: "finishes in one run on a corrected machine after Ctrl-C has left the pod stuck",
        start,
        async play(scene) {
            const db = scene.apps.add(DB);
            scene.sim.getHost("w3").mountError = NO_NFS;
            scene.once(isEviction, () => scene.sim.world.clock.after(60, scene.cancel));
            assert.match(await scene.tryUp(REPLACED), /cancelled/);
            await scene.up({ pools: { pool: "w4" } });
            assert.deepEqual([db.nodes, db.serving, scene.usable], [["w4"], 1, ["w4"]]);
        },
    },
    {
        title: "says how to move a pod that is stuck on an older Node",
        start: { ...QUICK, pools: { pool: "w1 w2" } },
        async play(scene) {
            const db = scene.apps.add(DB);
            scene.sim.getHost("w2").missingImages.add("db");
            const edit = { pools: { pool: "w3 w2" } };
            assert.match(
                await scene.tryUp(edit),
                /did not start on w2 \(ImagePullBackOff.* stays down.*\n.*\n +kubectl delete pod -n default db-0$/m,
            );
            assert.deepEqual(scene.sim.events.filter(isTainting), []);
            editNode(scene, "w2", (node) => (node.spec = { ...node.spec, unschedulable: true }));
            db.podNamed("db-0")?.terminate();
            await scene.wait(30);
            assert.equal(db.serving, 1);
            await scene.up(edit);
            editNode(scene, "w2", (node) => (node.spec = { ...node.spec, unschedulable: false }));
        },
    },
    ...Object.entries<(scene: Scene) => AppOptions>({
        "is still pulling": (scene) => {
            scene.once(isCordon, () => (scene.sim.getHost("w3").pullSeconds = 1000));
            return DB;
        },
        "is running, but not Ready": () => ({ ...DB, startSeconds: 1000 }),
    }).map(([what, prepare]) => ({
        title: `leaves a pod that ${what}`,
        start: { ...start, all: { drain: { timeout: 150 } } },
        async play(scene: Scene) {
            const db = scene.apps.add(prepare(scene));
            assert.match(await scene.tryUp(REPLACED), /db has 0 of 1 Ready/);
            assert.deepEqual([db.nodes, scene.sim.events.filter(isTainting)], [["w3"], []]);
        },
    })),
    {
        title: "leaves a pod whose workload has a Ready replica",
        start: QUICK,
        async play(scene) {
            const db = scene.apps.add({ ...DB, on: ["w1", "w1"] });
            scene.sim.getHost("w3").mountError = NO_NFS;
            assert.match(await scene.tryUp(REPLACED), /db has 1 of 2 Ready/);
            assert.deepEqual([db.nodes, scene.sim.events.filter(isTainting)], [["w1", "w3"], []]);
        },
    },
    {
        title: "leaves a pod whose volume was recreated",
        start: { ...start, all: { drain: { timeout: 60, rules: [{ selector: "app=db", volumes: "discard" }] } } },
        async play(scene) {
            const db = scene.apps.add({ ...DB, volume: "local" });
            scene.sim.getHost("w3").crashingImages.add("db");
            assert.doesNotMatch(await scene.tryUp(REPLACED), /^$|did not start on/);
            assert.deepEqual([db.nodes, scene.sim.events.filter(isTainting)], [["w3"], []]);
        },
    },
    {
        title: "says why a pod stays down if an administrator has cordoned the old Node",
        start: QUICK,
        async play(scene) {
            scene.apps.add(DB);
            scene.sim.cluster.store.update(
                RESOURCES.nodes,
                "w1",
                (node) => (node.spec = { ...node.spec, unschedulable: true }),
            );
            scene.sim.getHost("w3").mountError = NO_NFS;
            assert.match(await scene.tryUp(REPLACED), /and stays down, because Node w1 is cordoned/);
            assert.deepEqual(scene.sim.events.filter(isPodDeletion), []);
        },
    },
    {
        title: "says so if the pod fails on the old Node too",
        start: QUICK,
        async play(scene) {
            scene.apps.add(DB);
            for (const name of ["w1", "w3"]) scene.sim.getHost(name).crashingImages.add("db");
            assert.match(await scene.tryUp(REPLACED), /does not serve yet: db-0 is not Ready on w1: CrashLoopBackOff/);
            assert.deepEqual(taintedNodes(scene), []);
        },
    },
    {
        title: "binds the pod and lifts the taint despite Ctrl-C",
        start: QUICK,
        async play(scene) {
            const db = scene.apps.add(DB);
            scene.sim.getHost("w3").mountError = NO_NFS;
            scene.once(isTainting, scene.cancel);
            assert.match(await scene.tryUp(REPLACED), /put (it )?back/);
            assert.deepEqual([db.nodes, taintedNodes(scene)], [["w1"], []]);
        },
    },
    ...Object.entries({ tainting: isTainting, deletion: isPodDeletion }).flatMap(([step, matcher]) =>
        Object.entries({ retry: "w3", revert: "w1" }).map(([next, pool]) => ({
            title: `lifts the taint in the ${next} of a run that was killed at the ${step}`,
            start: { ...QUICK, plain: true },
            async play(scene: Scene) {
                const db = scene.apps.add(DB);
                scene.sim.getHost("w3").mountError = NO_NFS;
                scene.once(matcher, scene.kill);
                await scene.tryUp(REPLACED);
                await scene.wait();
                assert.deepEqual(taintedNodes(scene), ["w3"]);
                await scene.refresh();
                assert.match(scene.log.join("\n"), /Node w3 takes no new pods/);
                assert.equal(await scene.preview({ pools: { pool } }), "");
                assert.match(await scene.tryUp({ pools: { pool } }), next === "retry" ? /serves again on w1/ : /^$/);
                assert.deepEqual([db.nodes, db.serving, taintedNodes(scene)], [["w1"], 1, []]);
            },
        })),
    ),
]);
