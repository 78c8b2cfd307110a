import assert from "node:assert/strict";
import type { Scene } from "../../world/engine/scene";
import type { SceneProgram } from "../../world/engine/scene-program";
import { launchUnmanaged, RESOURCES } from "../../world/sim";
import { publishRelease } from "../../world/sim/release";
import { describeScenes } from "./scenes";

const NEXT_VERSION = "v1.37.0+k0s.0";
const plane = { defaults: "v1", drain: { protection: "strict" }, preview: "live", onDestroy: "reset" } as const;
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
    for (const name of names) scene.sim.getHost(name).powerOff();
    await scene.wait(150);
}

function deleteAdvisedNodes({ sim }: Scene, error: string): void {
    const names = [...error.matchAll(/kubectl delete node ([^`]+)`/g)].flatMap(([, list = ""]) => list.split(" "));
    assert.notDeepEqual(names, [], error);
    for (const name of names) sim.cluster.store.delete(RESOURCES.nodes, name);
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
        title: "stop a controller's replacement and destroy only until the advice is followed",
        start,
        async play(scene) {
            await launch(scene, "a", "b", "c");
            await terminate(scene, "a");
            deleteAdvisedNodes(scene, await scene.tryUp({ cp: "c2" }));
            await scene.up({ cp: "c2" });
            await terminate(scene, "b");
            await scene.up({ cp: "c3", plane: { preflight: { maxNotReadyWorkers: "100%" } } });
            await terminate(scene, "c");
            deleteAdvisedNodes(scene, await scene.destroy());
            assert.deepEqual([await scene.destroy(), scene.erased], ["", ["c1", "c2", "c3"]]);
        },
    },
    {
        title: "are named by a destroy of three controllers even while they are still Ready",
        start: { ...start, cp: "c1 c2 c3" },
        async play(scene) {
            await launch(scene, "a");
            scene.sim.getHost("a").powerOff();
            deleteAdvisedNodes(scene, await scene.destroy());
            assert.deepEqual([await scene.destroy(), scene.stack.state.size], ["", 0]);
        },
    },
]);
