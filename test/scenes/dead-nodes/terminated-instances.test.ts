import assert from "node:assert/strict";
import { isEviction, isScript } from "../../world/engine/events";
import { ran, type Scene } from "../../world/engine/scene";
import type { SceneProgram } from "../../world/engine/scene-program";
import { holdersOf, withSpec } from "../../world/engine/settings";
import { Manifests } from "../../world/sim/k0s/manifests";
import { launchUnmanaged, RESOURCES } from "../../world/sim";
import { publishRelease } from "../../world/sim/release";
import { describeScenes } from "../../world/engine/describe-scenes";

const NEXT_VERSION = "v1.37.0+k0s.0";
const plane = { onDestroy: "reset" } as const;
const start = { cp: "c1", balancer: "spread", plane, token: {} } as const;

/** Each edit adds to those before it. */
const EDITS: NonNullable<SceneProgram["plane"]>[] = [
    { upgrade: "in-place", k0s: { version: NEXT_VERSION } },
    { maintenance: { id: "a", reboot: "always" } },
    {
        k0sConfig: {
            spec: {
                workerProfiles: [{ name: "default", values: { maxPods: 200 } }],
                network: { kubeProxy: { mode: "nftables" } },
            },
        },
    },
];

async function launch(scene: Scene, ...names: string[]): Promise<void> {
    for (const name of names) launchUnmanaged(scene.sim, name, 1);
    await scene.wait(30);
    scene.apps.add({ name: "agent", kind: "DaemonSet" });
    scene.apps.add({ name: "web", replicas: names.length, on: names });
    await scene.wait(30);
}

/** Without a cloud controller manager, nothing taints or deletes the Node. */
async function terminate(scene: Scene, ...names: string[]): Promise<void> {
    powerOff(scene, ...names);
    await scene.wait(150);
}

const FLAG = withSpec({ api: { extraArgs: { "event-ttl": "2h" } } });
const isRestart = isScript("service");

function powerOff(scene: Scene, ...names: string[]): void {
    for (const name of names) scene.sim.getHost(name).powerOff();
}

describeScenes("the Nodes of terminated instances", __filename, [
    {
        title: "do not stop an upgrade, a reboot or a settings change",
        start,
        async play(scene) {
            publishRelease(scene.sim, NEXT_VERSION);
            await launch(scene, "live", "gone");
            await terminate(scene, "gone");
            const edits = {};
            for (const edit of EDITS) await scene.up({ plane: Object.assign(edits, edit) });
            assert.equal(scene.stack.state.get("cp-n1")?.outs["k0sVersion"], NEXT_VERSION);
            assert.match(scene.warnings, /live must load spec.workerProfiles/);
        },
    },
    {
        title: "stop neither a controller's replacement nor destroy, with a token from 0.10.0",
        start: { ...start, all: { hooks: { afterAdd: ["sleep 120"] } } },
        async play(scene) {
            scene.sim.cluster.store.update(
                RESOURCES.namespaces,
                "kube-system",
                ({ metadata }) => (metadata.annotations = {}),
            );
            await launch(scene, "a", "b", "c");
            await terminate(scene, "a");
            scene.once(ran("sleep 120", "c2"), () => powerOff(scene, "b"));
            assert.equal(await scene.preview({ cp: "c2" }), "");
            await scene.up({ cp: "c2" });
            assert.match(await scene.destroy(), /other Nodes still exist: c\b/);
            powerOff(scene, "c");
            assert.deepEqual([await scene.destroy(), scene.erased], ["", ["c1", "c2"]]);
        },
    },
    {
        title: "are awaited by a destroy of three controllers while they are still Ready",
        start: { ...start, cp: "c1 c2 c3", all: { timeouts: { ready: 300 } } },
        async play(scene) {
            await launch(scene, "a", "b");
            scene.sim.world.clock.after(15, () => powerOff(scene, "a", "b"));
            assert.deepEqual([await scene.destroy(), scene.stack.state.size], ["", 0]);
        },
    },
    {
        title: "do not time a drain out before Kubernetes has replaced their pods",
        start: { ...start, role: "controller", pools: { pool: "w1" } },
        async play(scene) {
            await launch(scene, "a", "b");
            scene.apps.add({ name: "api", on: ["w1", "a"], startSeconds: 70, readiness: "probe" });
            await scene.wait(900);
            scene.once(isEviction, () => powerOff(scene, "a"));
            await scene.up({ pools: { pool: "w2" } });
        },
    },
    {
        title: "neither roll a good setting back nor excuse a bad one",
        start,
        async play(scene) {
            new Manifests(scene.sim.cluster);
            await launch(scene, "a", "b");
            scene.once(isRestart, () => powerOff(scene, "a"));
            await scene.up(FLAG);
            await scene.wait(60);
            const broken = withSpec({ network: { kubeProxy: { extraArgs: { broken: "true" } } } });
            assert.equal(await scene.preview(broken), "");
            assert.match(String(scene.log), /is rolled back if silent Nodes pause.*\s+silent: a\n/);
            assert.match(await scene.tryUp(broken), /kube-proxy has not rolled out/);
            assert.deepEqual(holdersOf(scene, "broken"), []);
        },
    },
    {
        title: "keep the old controller, also in a retry, if the whole group went silent after its successor joined",
        start: { ...start, all: { hooks: { afterAdd: ["sleep 15", "sleep 120"] } } },
        async play(scene) {
            await launch(scene, "a", "b");
            scene.once(ran("sleep 120", "c2"), () => powerOff(scene, "a", "b"));
            assert.match(await scene.tryUp({ cp: "c2" }), /Node a is NotReady/);
            assert.match(await scene.tryUp({ cp: "c2" }), /Node a is NotReady/);
            assert.deepEqual(scene.erased, []);
        },
    },
    {
        title: "fail a setting after which the whole group is silent",
        start,
        async play(scene) {
            await launch(scene, "a", "b");
            scene.once(isRestart, () => powerOff(scene, "a", "b"));
            assert.match(await scene.tryUp(FLAG), /Node\/a does not renew its Lease/);
        },
    },
    ...(["kill", "cancel"] as const).map((interrupt) => ({
        title: `keep the old controller if the whole group went silent during a join that was interrupted (${interrupt})`,
        start: { ...start, role: "controller" as const, all: { hooks: { afterAdd: ["sleep 15", "sleep 120"] } } },
        async play(scene: Scene) {
            await launch(scene, "a", "b");
            scene.once(ran("sleep 120", "c2"), () => {
                powerOff(scene, "a", "b");
                scene[interrupt]();
            });
            await scene.tryUp({ cp: "c2" });
            await scene.wait(200);
            assert.match(await scene.tryUp({ cp: "c2" }), /Node a is NotReady/);
            assert.deepEqual(scene.erased, []);
        },
    })),
]);
