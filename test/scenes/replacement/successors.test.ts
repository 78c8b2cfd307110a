import assert from "node:assert/strict";
import { RESOURCES } from "../../world/sim";
import { BLOCK_JOIN_PORT, BALANCER_HOOKS, isCordon, ran, type Scene } from "../../world/engine/scene";
import { advisedOverride, describeScenes } from "../../world/engine/describe-scenes";

const start = { cp: "c1", pools: { pool: "w1" } };
const REPLACED = { pools: { pool: "w2" } };
const REPLACEMENTS = {
    "its own": REPLACED,
    "a new key's": { pools: { pool: "- w2" } },
    "a new pool's": { pools: { green: "w2" } },
};

describeScenes("a node with a successor", __filename, [
    ...Object.entries(REPLACEMENTS).map(([whose, change]) => ({
        title: `stays if ${whose} successor dies or loses its Node before the retry`,
        start,
        async play(scene: Scene) {
            scene.once(({ detail }) => detail === "w2 Ready", scene.cancel);
            await scene.tryUp(change);
            scene.sim.getHost("w2").powerOff();
            await scene.wait();
            assert.match(await scene.tryUp(change), /Node w2 is NotReady/);
            scene.sim.cluster.store.delete(RESOURCES.nodes, "w2");
            assert.match(await scene.tryUp(change), /has no Node/);
            assert.deepEqual(scene.usable, ["c1", "w1"]);
        },
    })),
    {
        title: "returns to service if the successor dies after the drain",
        start: { ...start, args: { pool: { hooks: BALANCER_HOOKS } } },
        async play(scene) {
            scene.once(ran(BLOCK_JOIN_PORT), () => scene.sim.getHost("w2").powerOff());
            assert.match(await scene.tryUp(REPLACED), /w2 cannot do its work/);
            assert.deepEqual([scene.usable, scene.sim.getHost("w1").rejectedPorts], [["c1", "w1"], []]);
        },
    },
    {
        title: "stays if no pod starts on a successor whose join did not check that",
        start: { ...start, all: { waitFor: "registered" } },
        async play(scene) {
            scene.sim.getHost("w2").cniError = "no such module";
            assert.match(await scene.tryUp(REPLACED), /a new pod gets no address on Node w2/);
        },
    },
    {
        title: "stays while the successor has a startup taint, until it is accepted",
        start: { ...start, args: { pool: { startupTaints: ["example.com/starting:NoSchedule"] } } },
        async play(scene) {
            const error = await scene.tryUp(REPLACED);
            assert.match(error, /still has the startup taint example.com\/starting/);
            await scene.up(REPLACED, advisedOverride(error));
        },
    },
    {
        title: "quotes the scheduler about a DaemonSet that does not fit, which does not block a shrink",
        start: { cp: "c1", pools: { pool: "w1 w2" } },
        async play(scene) {
            scene.sim.addHost("small", { address: "10.93.0.99", cpus: 1 });
            scene.apps.add({ name: "agent", kind: "DaemonSet", cpu: 1.5 });
            assert.match(
                await scene.tryUp({ pools: { pool: "w1 small" } }),
                /default\/agent has no pod .*Insufficient cpu/,
            );
            await scene.up();
            await scene.up({ pools: { pool: "w1 w2", other: "small" } });
            await scene.up({ pools: { pool: "w1", other: "small" } });
        },
    },
    {
        title: "is uncordoned by the revert of a killed replacement",
        start,
        async play(scene) {
            scene.once(isCordon, scene.kill);
            await scene.tryUp(REPLACED);
            await scene.up();
            assert.deepEqual(scene.usable, ["c1", "w1"]);
        },
    },
    {
        title: "is uncordoned by the revert of a killed replacement by a new pool",
        start,
        async play(scene) {
            scene.once(isCordon, scene.kill);
            await scene.tryUp({ pools: { green: "w2" } });
            await scene.up();
            assert.deepEqual(scene.usable, ["c1", "w1"]);
        },
    },
    {
        title: 'keeps a new pool until a refresh has uncordoned the old one, with preview: "offline"',
        start: { ...start, all: { preview: "offline" } },
        async play(scene) {
            scene.once(isCordon, scene.kill);
            await scene.tryUp({ pools: { green: "w2" } });
            assert.match(await scene.tryUp(), /left w1 cordoned[^]*--refresh/);
            await scene.refresh();
            await scene.up();
            assert.deepEqual(scene.usable, ["c1", "w1"]);
        },
    },
    {
        title: "rejoins the balancer in the revert of a replacement that was killed in beforeStop",
        start: { cp: "c1 c2 c3", balancer: "nlb", plane: { hooks: BALANCER_HOOKS } },
        async play(scene) {
            scene.once(ran("sleep 30"), scene.kill);
            await scene.tryUp({ cp: "c1 c2 c4" });
            await scene.up();
            await scene.wait(40);
            assert.deepEqual(scene.served, ["c1", "c2", "c3"]);
        },
    },
    ...[REPLACED, { pools: { pool: "- w2" } }].map((change) => ({
        title: `leaves once its component's hook is corrected, with the hosts "${change.pools.pool}"`,
        start: { ...start, all: { hooks: { beforeStop: ["exit 127"] } } },
        async play(scene: Scene) {
            assert.match(await scene.tryUp(change), /read from the state[^]*component's `hooks`/);
            assert.deepEqual(scene.usable, ["c1", "w1", "w2"]);
            await scene.up({ ...change, all: { hooks: { beforeStop: ["echo corrected"] } } });
            assert.ok(scene.sim.events.some(ran("echo corrected", "w1")));
        },
    })),
    {
        title: "never runs a hook that belongs to the successor's host",
        start: { ...start, per: { w1: { hooks: { beforeStop: ["exit 127"] } } } },
        async play(scene) {
            assert.match(
                await scene.tryUp({ ...REPLACED, per: { w2: { hooks: { beforeStop: ["echo w2"] } } } }),
                /read from the state/,
            );
            assert.ok(!scene.sim.events.some(ran("echo w2")));
        },
    },
    {
        title: "leaves in one run if a new controller dies before the retry, and the advice is followed",
        start: { cp: "c1 c2 c3", pools: { pool: "w1" }, balancer: "nlb" },
        async play(scene) {
            scene.once(({ detail }) => detail === "c6 Ready", scene.cancel);
            await scene.tryUp({ cp: "c4 c5 c6" });
            scene.sim.getHost("c4").powerOff();
            await scene.wait();
            const error = await scene.tryUp({ cp: "c4 c5 c6" });
            assert.match(error, /give its resource the address of a new machine/);
            assert.deepEqual(scene.erased, []);
            await scene.up({ cp: "c7 c5 c6" }, advisedOverride(error));
            assert.deepEqual(scene.usable, ["c5", "c6", "c7", "w1"]);
            assert.deepEqual(scene.erased.toSorted(), ["c1", "c2", "c3"]);
        },
    },
]);
