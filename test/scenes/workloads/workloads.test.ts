import assert from "node:assert/strict";
import { type AppOptions, HOSTNAME } from "../../world/sim/apps/manifests";
import { BALANCER_HOOKS, isEviction, isReset, ran, type Scene } from "../../world/engine/scene";
import { advisedOverride, describeScenes } from "../../world/engine/describe-scenes";

const start = { cp: "c1", pools: { pool: "w1 w2" }, all: { drain: { timeout: 100 } } };
const REPLACED = { pools: { pool: "w3 w4" } };
const REBOOT = { args: { pool: { maintenance: { id: "1", reboot: "always" as const } } } };
const IN_PLACE = { args: { pool: { dataDir: "/srv/k0s" } } };
const WEB = { name: "web", on: ["w1", "w2"], startSeconds: 40 };
/** A Deployment that fits only the old workers, with one replica on each. */
function pinnedToOld(scene: Scene) {
    for (const name of ["w1", "w2"]) scene.apps.label(name, { disk: "ssd" });
    return scene.apps.add({ ...WEB, antiAffinity: true, nodeSelector: { disk: "ssd" } });
}

/** A Deployment that cannot start on the new workers, which no check before the drain can foresee. */
function failingOnNew(scene: Scene, options: Partial<AppOptions> = {}) {
    const app = scene.apps.add({ ...WEB, antiAffinity: true, ...options });
    for (const name of ["w3", "w4"]) scene.sim.getHost(name).missingImages.add(app.options.name);
    return app;
}

describeScenes("the workloads of a drained node", __filename, [
    ...Object.entries({
        "a replacement": REPLACED,
        "a rolling reboot": REBOOT,
        "a delete-first replacement": IN_PLACE,
    }).flatMap(([what, change]) =>
        [false, true].map((antiAffinity) => ({
            title: `keep serving without a budget during ${what}, ${antiAffinity ? "with" : "without"} anti-affinity`,
            start,
            async play(scene: Scene) {
                const web = scene.apps.add({ ...WEB, antiAffinity });
                await scene.up(change);
                assert.deepEqual([web.minServing, web.serving], [1, 2]);
                assert.match(scene.log.join("\n"), /so far: Deployment default\/web/);
            },
        })),
    ),
    {
        title: "stop a replacement in every retry while they are unschedulable, and the advice finishes it",
        start,
        async play(scene) {
            const web = pinnedToOld(scene);
            const change = { pools: { pool: "w3 w2" } };
            await scene.tryUp(change);
            const error = await scene.tryUp(change);
            assert.match(error, /Deployment default\/web has 1 of 2 Ready pods\s.*didn't match Pod's node affinity/);
            assert.deepEqual([scene.erased, scene.usable, web.minServing], [[], ["c1", "w1", "w2", "w3"], 1]);
            await scene.up(change, advisedOverride(error));
            assert.match(scene.warnings, /Deployment default\/web/);
            assert.deepEqual(scene.erased, ["w1"]);
        },
    },
    {
        title: "are not excused after a kill, and the retry returns the drained node to service",
        start,
        async play(scene) {
            const web = failingOnNew(scene);
            scene.once(isEviction, () => scene.sim.world.clock.after(20, scene.kill));
            await scene.tryUp(REPLACED);
            assert.match(await scene.tryUp(REPLACED), /web has 1 of 2/);
            assert.deepEqual([scene.erased, scene.usable.length, web.minServing], [[], 5, 1]);
        },
    },
    ...["w3 w2", "- w2 w3"].map((pool) => ({
        title: `serve again after the revert of the hosts "${pool}", whose new node could not start them`,
        start,
        async play(scene: Scene) {
            const web = scene.apps.add({ ...WEB, antiAffinity: true });
            scene.sim.getHost("w3").missingImages.add("web");
            assert.match(await scene.tryUp({ pools: { pool } }), /is not Ready on w3: .*Image/);
            await scene.up();
            assert.equal(web.serving, 2);
            assert.doesNotMatch(scene.warnings, /Deployment/);
        },
    })),
    {
        title: "stop the retry of a replacement by another pool",
        start,
        async play(scene) {
            failingOnNew(scene);
            for (const run of [1, 2])
                assert.match(await scene.tryUp({ pools: { green: "w3 w4" } }), /web has 1 of 2/, `run ${run}`);
            assert.deepEqual(scene.erased, []);
        },
    },
    {
        title: "return to their node after Ctrl-C, which leaves no drift but the pending deletion",
        start,
        async play(scene) {
            scene.apps.add(WEB);
            scene.once(isEviction, scene.cancel);
            assert.match(await scene.tryUp({ pools: { pool: "w1" } }), /cancelled/);
            assert.deepEqual(scene.usable, ["c1", "w1", "w2"]);
            await scene.refresh();
            assert.match(String(scene.stack.state.get("pool-n2")?.outs["drift"]), /^w2 awaits its deletion, [^,]*$/);
        },
    },
    {
        title: "keep their node after Ctrl-C in beforeStop",
        start: { ...start, args: { pool: { hooks: BALANCER_HOOKS } } },
        async play(scene) {
            scene.once(ran("sleep 30"), scene.cancel);
            assert.match(await scene.tryUp({ pools: { pool: "w1" } }), /cancelled/);
            assert.deepEqual([scene.usable, scene.sim.getHost("w2").rejectedPorts], [["c1", "w1", "w2"], []]);
        },
    },
    {
        title: "keep their last replica if the others do not start on the successor",
        start: { ...start, pools: { pool: "w1" } },
        async play(scene) {
            const web = scene.apps.add({ ...WEB, on: ["w1", "w1"] });
            scene.sim.getHost("w3").missingImages.add("web");
            for (const run of [1, 2]) assert.match(await scene.tryUp({ pools: { pool: "w3" } }), /Image/, `run ${run}`);
            assert.equal(web.minServing, 1);
        },
    },
    {
        title: "keep their last replica while the one of a dead node is replaced",
        start: { ...start, all: { onUnreachable: "remove-from-cluster" } },
        async play(scene) {
            const web = scene.apps.add(WEB);
            scene.sim.getHost("w2").powerOff();
            await scene.wait();
            await scene.up(REPLACED);
            assert.equal(web.minServing, 1);
        },
    },
    {
        title: "stop a replacement if a pod that was deleted against its budget does not start afterwards",
        start: { ...start, all: { drain: { timeout: 100, deleteBlockedPodsAfter: 10 } } },
        async play(scene) {
            const held = failingOnNew(scene, { name: "held", budget: { minAvailable: 2 } });
            for (const run of [1, 2]) assert.match(await scene.tryUp(REPLACED), /held has 1 of 2/, `run ${run}`);
            assert.deepEqual([scene.erased, held.minServing], [[], 1]);
        },
    },
    {
        title: "keep serving in the retry of a delete-first replacement that was killed in a reset",
        start,
        async play(scene) {
            const web = scene.apps.add({ ...WEB, antiAffinity: true });
            scene.once(isReset, scene.kill);
            await scene.tryUp(IN_PLACE);
            await scene.up(IN_PLACE);
            assert.deepEqual([web.minServing, web.serving], [1, 2]);
        },
    },
    {
        title: "are named in a warning if a shrink leaves them Pending",
        start,
        async play(scene) {
            pinnedToOld(scene);
            await scene.up({ pools: { pool: "w1" } });
            assert.match(scene.warnings, /Deployment default\/web has 1 of 2/);
        },
    },
    {
        title: "stop the removal of a deleted pool, whose nodes have no successors among another pool's new machines",
        start: { ...start, pools: { gpu: "w1", pool: "w3" } },
        async play(scene) {
            scene.apps.label("w1", { gpu: "true" });
            scene.apps.add({ ...WEB, on: ["w1"], nodeSelector: { gpu: "true" } });
            const change = { pools: { pool: "w4 w5" } };
            const error = await scene.tryUp(change);
            assert.match(error, /default\/web/);
            assert.doesNotMatch(error, /successor/);
            await scene.up(change, advisedOverride(error));
            assert.deepEqual(scene.erased.sort(), ["w1", "w3"]);
        },
    },
    {
        title: "recover after the Node's deletion if a topology spread counts the cordoned Node",
        start: { ...start, role: "controller" },
        async play(scene) {
            const web = scene.apps.add({ name: "web", replicas: 4, spread: HOSTNAME, startSeconds: 20 });
            await scene.up(REPLACED);
            assert.deepEqual([web.minServing, web.serving], [2, 4]);
        },
    },
    {
        title: "need no wait if they were failing, or are scaled down, deleted or rolled out meanwhile",
        start,
        async play(scene) {
            scene.sim.hosts.forEach(({ missingImages }) => missingImages.add("failing"));
            scene.apps.add({ ...WEB, name: "failing" });
            const scaled = failingOnNew(scene);
            const deleted = failingOnNew(scene, { name: "deleted" });
            const rolling = scene.apps.add({ ...WEB, name: "rolling" });
            rolling.rollOut();
            scene.once(isEviction, () => {
                scaled.scale(0);
                deleted.delete();
            });
            await scene.up(REPLACED);
            assert.doesNotMatch(scene.warnings, /Deployment/);
            assert.ok(rolling.serving >= 2);
        },
    },
    {
        title: "stop a rolling reboot, whose retry resumes the wait without another eviction",
        start,
        async play(scene) {
            const web = scene.apps.add({ ...WEB, on: ["w1"], nodeSelector: { [HOSTNAME]: "w1" }, startSeconds: 160 });
            assert.match(await scene.tryUp(REBOOT), /web has 0 of 1[^]*The rollout has stopped at w1/);
            await scene.up(REBOOT);
            assert.deepEqual([web.serving, scene.sim.events.filter(isEviction).length], [1, 1]);
        },
    },
    {
        title: "are awaited after the reboot of the only worker",
        start: { ...start, role: "controller", pools: { pool: "w1" } },
        async play(scene) {
            const web = scene.apps.add({ name: "web", startSeconds: 60 });
            await scene.up(REBOOT);
            assert.equal(web.serving, 1);
        },
    },
    {
        title: "hold the next delete-first replacement back, also in a retry",
        start,
        async play(scene) {
            const web = scene.apps.add({ ...WEB, antiAffinity: true });
            scene.once(isReset, ({ host = "" }) => scene.sim.getHost(host).missingImages.add("web"));
            for (const run of [1, 2])
                assert.match(await scene.tryUp(IN_PLACE), /web has 1 of 2 .*\s+.*Image/, `run ${run}`);
            assert.deepEqual([scene.erased.length, web.minServing], [1, 1]);
        },
    },
    ...[{ protection: "none" as const }, { protection: "none" as const, enabled: false }].map((drain) => ({
        title: `do not stop a replacement with the drain settings ${JSON.stringify(drain)}`,
        start,
        async play(scene: Scene) {
            pinnedToOld(scene);
            await scene.up({ ...REPLACED, all: { drain } });
            assert.deepEqual(scene.erased.sort(), ["w1", "w2"]);
        },
    })),
]);
