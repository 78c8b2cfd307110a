import assert from "node:assert/strict";
import { RESOURCES, type SimEvent } from "../../world/sim";
import { addDaemonSet } from "../../world/sim/k0s/system-pods";
import { ran, type Scene } from "../../world/engine/scene";
import type { SharedInputs } from "../../world/engine/scene-program";
import { isRestart, NEXT_PATCH, upgradeTo } from "../../world/support/upgrade";
import { DAMAGES, failingPod } from "../../world/engine/harm";
import { describeScenes, type SceneCase } from "../../world/engine/describe-scenes";

const ONE = { cp: "c1", pools: { pool: "w1" } };
const TWO = { cp: "c1", pools: { pool: "w1 w2" } };
const SETTING = { environment: { GOGC: "80" } };
const PATCH = { maintenance: { id: "jan", commands: ["echo patch"], reboot: "always" } } as const;
const NO_ADDRESS = DAMAGES["pods get no address"];
const ADD_ON = DAMAGES["a DaemonSet in another namespace fails"];

const inPool = (pool: SharedInputs) => ({ args: { pool } });
const isReboot = ({ detail }: SimEvent): boolean => detail === "reboot";

/** Breaks the pod network of each host with such an event. Returns the growing set of them. */
function harmAt(scene: Scene, matches: (event: SimEvent) => boolean): Set<string> {
    const harmed = new Set<string>();
    scene.on((event) => {
        if (event.host === undefined || !matches(event)) return;
        harmed.add(event.host);
        NO_ADDRESS.set(scene.sim.getHost(event.host), true);
    });
    return harmed;
}

/** These hosts reach no pod. */
function blockPodsFrom({ sim }: Scene, ...names: readonly string[]): void {
    const { network } = sim.world;
    const route = network.route.bind(network);
    network.route = (from, address, port) =>
        port === 9 && names.includes(from?.name ?? "")
            ? { verdict: "blocked", host: undefined }
            : route(from, address, port);
}

const HARMFUL_HOOKS = ["beforeUpgrade", "afterStart", "afterUpgrade"].map((hook): SceneCase => ({
    title: `stops at the first worker that ${hook} harms, also in a retry @long`,
    start: TWO,
    async play(scene) {
        const harmed = harmAt(scene, ran("echo harm"));
        const program = (...commands: string[]) => ({
            all: upgradeTo(scene.sim, NEXT_PATCH),
            ...inPool({ hooks: { [hook]: commands } }),
        });
        assert.match(await scene.tryUp(program("echo harm", "exit 1")), /\[1\] failed/);
        if (hook !== "beforeUpgrade") for (const name of harmed) NO_ADDRESS.set(scene.sim.getHost(name), false);
        assert.match(await scene.tryUp(program("echo harm")), NO_ADDRESS.error);
        assert.equal(harmed.size, 1);
    },
}));

describeScenes("a node's turn", __filename, [
    ...HARMFUL_HOOKS,
    {
        title: "lets afterUpgrade resume an add-on that beforeUpgrade has paused @long",
        start: ONE,
        async play(scene) {
            const { sim } = scene;
            scene.once(ran("echo pause"), () => ADD_ON.set(sim.getHost("w1"), true, sim));
            scene.once(ran("echo resume"), () => ADD_ON.set(sim.getHost("w1"), false, sim));
            const hooks = { beforeUpgrade: ["echo pause"], afterUpgrade: ["echo resume"] };
            assert.equal(await scene.tryUp({ all: upgradeTo(sim, NEXT_PATCH), ...inPool({ hooks }) }), "");
        },
    },
    {
        title: "does not begin after Ctrl-C during beforeUpgrade, and completes in the next run @long",
        start: ONE,
        async play(scene) {
            scene.once(ran("echo wait"), scene.cancel);
            const program = {
                all: upgradeTo(scene.sim, NEXT_PATCH),
                ...inPool({ hooks: { beforeUpgrade: ["echo wait"] } }),
            };
            const restarted = () => scene.sim.events.filter(isRestart).map(({ host }) => host);
            assert.match(await scene.tryUp(program), /cancelled/);
            assert.deepEqual(restarted(), ["c1"]);
            await scene.up(program);
            assert.deepEqual(restarted(), ["c1", "w1"]);
        },
    },
    {
        title: "uncordons a Node whose add-on needs a pod that only this Node can run",
        start: TWO,
        async play(scene) {
            const { sim } = scene;
            const server = scene.apps.add({ name: "server", kind: "StatefulSet", on: ["w1"], volume: "local" });
            const agent = failingPod("agent");
            addDaemonSet(sim.cluster, "agent", "identity");
            agent.set(sim.getHost("w1"), false, sim);
            const followServer = (): void => {
                agent.set(sim.getHost("w1"), server.serving === 0, sim);
                if (server.serving === 0) sim.world.clock.after(5, followServer);
            };
            scene.once(isReboot, followServer);
            await scene.up({ per: { w1: PATCH } });
            assert.deepEqual([sim.getHost("w1").bootCount, server.serving], [1, 1]);
        },
    },
    {
        title: "fails and keeps the Node cordoned until a DaemonSet selects it again",
        start: TWO,
        async play(scene) {
            scene.apps.label("w1", { gpu: "true" });
            scene.apps.add({ name: "plugin", kind: "DaemonSet", nodeSelector: { gpu: "true" } });
            await scene.wait(20);
            scene.once(isReboot, () => scene.apps.label("w1", { gpu: "paused" }));
            assert.match(await scene.tryUp({ per: { w1: PATCH } }), /plugin no longer matches/);
            assert.deepEqual(scene.usable, ["c1", "w2"]);
            scene.apps.label("w1", { gpu: "true" });
            await scene.up({ per: { w1: PATCH } });
            assert.deepEqual(scene.usable, ["c1", "w1", "w2"]);
        },
    },
    {
        title: "lets a DaemonSet leave for the program's labels, or for its successor",
        start: { ...ONE, ...inPool({ labels: { gpu: "true" } }) },
        async play(scene) {
            const add = (name: string, nodeSelector: Record<string, string>) =>
                scene.apps.add({ name, namespace: name.replace(/-.*/, ""), kind: "DaemonSet", nodeSelector });
            scene.apps.label("w1", { kernel: "5" });
            const apps = [
                add("plugin", { gpu: "true" }),
                add("driver-5", { kernel: "5" }),
                add("driver-6", { kernel: "6" }),
            ];
            await scene.wait(20);
            await scene.up(inPool({ ...SETTING, hooks: { afterStart: ["sleep 10"] } }));
            scene.once(isReboot, () => scene.apps.label("w1", { kernel: "6" }));
            await scene.up(inPool({ ...SETTING, ...PATCH }));
            assert.deepEqual(
                apps.map(({ serving }) => serving),
                [0, 0, 1],
            );
        },
    },
    {
        title: "does not release the pool after a worker that is accepted as degraded @long",
        start: { cp: "c1", pools: { pool: "w1 w2 w3" } },
        async play(scene) {
            const harmed = harmAt(scene, isRestart);
            assert.match(await scene.tryUp(inPool(SETTING)), NO_ADDRESS.error);
            const env = { PULUMI_MKE_ACCEPT_DEGRADED: [...harmed].join() };
            assert.match(await scene.tryUp(inPool(SETTING), { env }), NO_ADDRESS.error);
            assert.equal(harmed.size, 2);
        },
    },
    {
        title: "drains a Node again that is uncordoned during the commands",
        start: TWO,
        async play(scene) {
            const { sim } = scene;
            scene.once(ran("echo patch"), () => {
                sim.cluster.store.update(RESOURCES.nodes, "w1", (node) => {
                    node.spec = { ...node.spec, unschedulable: false };
                });
                sim.addPod("w1", { name: "db", blocked: true });
            });
            assert.match(
                await scene.tryUp({ per: { w1: { ...PATCH, drain: { timeout: 20 } } } }),
                /draining.*\n.*default\/db/,
            );
            assert.equal(sim.getHost("w1").bootCount, 0);
        },
    },
    {
        title: "is not deferred by a killed restart in another pool, which the same run reverts",
        start: { cp: "c1", pools: { pool: "w1", other: "w2" } },
        async play(scene) {
            scene.once(isRestart, scene.kill);
            await scene.tryUp(inPool(SETTING));
            await scene.wait();
            await scene.up({ args: { other: SETTING } });
            assert.doesNotMatch(scene.warnings, /deferred/);
            assert.equal(scene.sim.events.filter(isRestart).at(-1)?.host, "w2");
        },
    },
    {
        title: "moves etcd's leadership before a restart for settings",
        start: { cp: "c1 c2 c3" },
        async play(scene) {
            await scene.up({ per: { c1: SETTING } });
            const events = scene.sim.events.filter(
                (event) => isRestart(event) || event.detail.startsWith("MoveLeader"),
            );
            assert.deepEqual(events.map(isRestart), [false, true]);
        },
    },
    {
        title: "requires a new host to reach its pods only if established hosts reach theirs",
        start: ONE,
        async play(scene) {
            blockPodsFrom(scene, "w2");
            assert.match(await scene.tryUp(TWO), /a pod on its own Node[^]*network policies/);
            blockPodsFrom(scene, "c1", "w1");
            await scene.up(TWO);
        },
    },
]);
