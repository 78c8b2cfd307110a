import assert from "node:assert/strict";
import { BALANCER_ADDRESS, BALANCER_HOOKS, BLOCK_JOIN_PORT, isReset, ran, type Scene } from "../../world/engine/scene";
import { connectionVia } from "../../world/engine/setup";
import { RESOURCES } from "../../world/sim";
import { describeScenes } from "../../world/engine/describe-scenes";

const DELAY = "sleep 130";
const STOPPING = "echo stopping";
const hooks = {
    leaveBalancer: [BLOCK_JOIN_PORT, DELAY],
    beforeStop: [STOPPING],
    afterStart: BALANCER_HOOKS.afterStart,
};
const start = {
    cp: "c1 c2 c3",
    role: "controller",
    balancer: "nlb",
    plane: { hooks, backup: { skip: true } },
} as const;
/** Pulumi deletes c2 first, and shows c1 only afterwards. */
const ONLY_C3 = { cp: "- - c3" };
/** Its pod could run on another controller, so only its budget holds the drain. */
const HELD = {
    name: "held",
    replicas: 1,
    on: ["c2"],
    tolerates: ["node-role.kubernetes.io/control-plane"],
    budget: { minAvailable: 1 },
};

/** Returns a function that lists the hosts which have begun the command since, grouped by the minute that they share. */
function watchWaves(scene: Scene, command = DELAY): () => string[] {
    const waves: { at: number; hosts: string[] }[] = [];
    scene.on((event) => {
        if (!ran(command)(event)) return;
        if (scene.sim.now - (waves.at(-1)?.at ?? -Infinity) > 60) waves.push({ at: scene.sim.now, hosts: [] });
        waves.at(-1)?.hosts.push(event.host ?? "");
    });
    return () => waves.map(({ hosts }) => hosts.sort().join(" "));
}

async function assertServed(scene: Scene, hosts: string): Promise<void> {
    await scene.wait(30);
    // Not `scene.served`, because a balancer without healthy targets uses the unhealthy ones.
    const healthy = scene.sim.world.network.targetGroups.get(BALANCER_ADDRESS)?.inState("healthy");
    assert.equal(healthy?.map(({ name }) => name).join(" "), hosts);
}

describeScenes("hooks.leaveBalancer", __filename, [
    {
        title: "takes three replaced controllers out together, and stops none that the balancer uses",
        start,
        async play(scene) {
            const waves = watchWaves(scene);
            const servedAtStops: string[] = [];
            scene.on((event) => ran(STOPPING)(event) && servedAtStops.push(scene.served.join(" ")));
            await scene.up({ cp: "c4 c5 c6" });
            assert.deepEqual([waves(), servedAtStops], [["c1 c2 c3"], Array(3).fill("c4 c5 c6")]);
            assert.deepEqual([scene.sim.memberNames().sort(), scene.warnings], [["c4", "c5", "c6"], ""]);
        },
    },
    {
        title: "puts every controller back after Ctrl-C, and takes dropped hosts out together in the retry",
        start,
        async play(scene) {
            const waves = watchWaves(scene);
            scene.once(ran(DELAY), scene.cancel);
            assert.match(await scene.tryUp(ONLY_C3), /cancelled/);
            await assertServed(scene, "c1 c2 c3");
            await scene.up(ONLY_C3);
            assert.deepEqual(
                [waves(), scene.erased],
                [
                    ["c1 c2", "c1 c2"],
                    ["c2", "c1"],
                ],
            );
        },
    },
    {
        title: "runs during the drain, and is undone on every controller if that drain fails",
        start: { ...start, role: "controller+worker", all: { drain: { timeout: 10 } } },
        async play(scene) {
            const waves = watchWaves(scene);
            scene.apps.add(HELD);
            const usableDuringDelay = new Promise((resolve) => scene.once(ran(DELAY), resolve))
                .then(() => scene.wait(100))
                .then(() => scene.usable);
            assert.match(await scene.tryUp(ONLY_C3), /disruption budget/);
            assert.deepEqual(await usableDuringDelay, ["c1", "c2", "c3"]);
            assert.deepEqual(waves(), ["c1 c2"]);
            await assertServed(scene, "c1 c2 c3");
        },
    },
    {
        title: "stops its rollback if the lock is lost between a failed drain and the hook's end",
        start: { ...start, role: "controller+worker", all: { drain: { timeout: 10 } } },
        async play(scene) {
            const { world, cluster } = scene.sim;
            const breakLock = () =>
                cluster.store.update(
                    RESOURCES.leases,
                    "pulumi-mke-control-plane",
                    ({ spec = {} }) => (spec["holderIdentity"] = ""),
                    "kube-system",
                );
            scene.apps.add(HELD);
            scene.once(ran(DELAY), () => void scene.wait(100).then(() => world.runAtomically(breakLock)));
            await scene.tryUp(ONLY_C3);
            assert.match(
                scene.log.find((line) => /running afterStart|could not be returned/.test(line)) ?? "",
                /could not be returned/,
            );
            await assertServed(scene, "c1 c2 c3");
        },
    },
    {
        title: "puts the first controller back if Ctrl-C comes before its delete",
        start,
        async play(scene) {
            scene.once(isReset, scene.cancel);
            await scene.tryUp(ONLY_C3);
            await assertServed(scene, "c1 c3");
        },
    },
    {
        title: "puts a controller back whose removal fails after another has left",
        start: {
            ...start,
            plane: { ...start.plane, timeouts: { hook: 140 } },
            per: { c1: { hooks: { ...hooks, beforeRemove: ["sleep 150"] } } },
        },
        async play(scene) {
            const waves = watchWaves(scene);
            assert.match(await scene.tryUp(ONLY_C3), /beforeRemove/);
            assert.deepEqual(waves(), ["c1 c2"]);
            await assertServed(scene, "c1 c3");
        },
    },
    {
        title: "puts the first controller back if a worker's delete fails before its own starts",
        start: { ...start, pools: { pool: "w1 w2" } },
        async play(scene) {
            const { sim, stack } = scene;
            // The pool does not depend on the control plane, so Pulumi may delete a worker between two controllers.
            const controllers = [{ host: sim.getHost("c3").address, connection: connectionVia(sim, stack.bastion) }];
            const args = {
                pool: { cluster: { controllers }, hooks: { beforeRemove: ["sleep 20"] }, timeouts: { hook: 10 } },
            };
            await scene.up({ args });
            const waves = watchWaves(scene);
            assert.match(
                await scene.tryUp({ ...ONLY_C3, pools: { pool: "w1" }, args }, { parallel: 1 }),
                /beforeRemove/,
            );
            assert.deepEqual([waves(), scene.erased], [["c1 c2"], ["c2"]]);
            await assertServed(scene, "c1 c3");
        },
    },
    {
        title: "puts a replaced and a dropped controller back in the plain revert of a killed run",
        start: { ...start, cp: "c1 c2" },
        async play(scene) {
            scene.once(ran(STOPPING), scene.kill);
            await scene.tryUp({ cp: "c3" });
            await assertServed(scene, "c3");
            await scene.up();
            await assertServed(scene, "c1 c2");
        },
    },
    {
        title: "reports a controller that a killed run has left out as drift, and repairs it",
        start,
        async play(scene) {
            scene.once(ran(STOPPING), scene.kill);
            await scene.tryUp(ONLY_C3);
            await scene.refresh();
            await scene.up();
            assert.match(scene.log.join("\n"), /cp-n1.*out of its load balancer/);
            await assertServed(scene, "c1 c2 c3");
        },
    },
    {
        title: "puts controllers back with a corrected afterStart if the stored one fails",
        start: { ...start, plane: { ...start.plane, hooks: { ...hooks, afterStart: ["exit 1"] } } },
        async play(scene) {
            scene.once(ran(DELAY), scene.cancel);
            await scene.tryUp(ONLY_C3);
            assert.match(scene.warnings, /may still be out of its load balancer/);
            await scene.refresh();
            await scene.up({ plane: { hooks } }, { parallel: 1 });
            await assertServed(scene, "c1 c2 c3");
        },
    },
    {
        title: "leaves the last targets of the balancer in it, although allowStrandedWorkers skips their check",
        start: { ...start, targets: "c1 c2" },
        async play(scene) {
            const waves = watchWaves(scene);
            await scene.up({ ...ONLY_C3, plane: { allowStrandedWorkers: true } });
            assert.deepEqual(waves(), ["c2", "c1"]);
        },
    },
    {
        title: "leaves a dropped controller in the balancer if `--target` spares it",
        start,
        async play(scene) {
            const waves = watchWaves(scene);
            await scene.up(ONLY_C3, { targets: ["cp-n2", "cp-n3"] });
            assert.deepEqual(waves(), ["c2"]);
        },
    },
    {
        title: "runs a dropped host's own commands, although it has already run those of the control plane",
        start: { ...start, per: { c1: { hooks: { ...hooks, leaveBalancer: ["echo own"] } } } },
        async play(scene) {
            const waves = watchWaves(scene, "echo own");
            await scene.up(ONLY_C3);
            assert.deepEqual(waves(), ["c1"]);
        },
    },
    {
        title: "runs on one controller at a time for a restart, as beforeStop does for a removal",
        start,
        async play(scene) {
            const waves = watchWaves(scene);
            await scene.up({ plane: { restartTriggers: [1] } });
            await assertServed(scene, "c1 c2 c3");
            const plane = {
                hooks: { beforeStop: hooks.leaveBalancer, afterStart: hooks.afterStart },
            } as const;
            await scene.up({ plane });
            await scene.up({ ...ONLY_C3, plane });
            assert.deepEqual(waves().sort(), ["c1", "c1", "c2", "c2", "c3"]);
        },
    },
]);
