import assert from "node:assert/strict";
import { describeScenes, type SceneCase } from "../../world/engine/describe-scenes";
import type { Scene, SceneStart } from "../../world/engine/scene";
import type { SceneProgram } from "../../world/engine/scene-program";
import { RESOURCES } from "../../world/sim";

const START: SceneStart = {
    plain: true,
    cp: "c1 c2 c3",
    pools: { pool: "w1 w2" },
    role: "controller+worker",
    balancer: "nlb",
    all: { timeouts: { ready: 120, api: 120 } },
};

/** Deletes the Node as soon as it registers, as a cloud controller does that cannot find the instance yet. */
function deleteNodeOnce(scene: Scene, name: string): void {
    if (scene.node(name) === undefined) scene.sim.world.clock.after(0.5, () => deleteNodeOnce(scene, name));
    else scene.sim.cluster.store.delete(RESOURCES.nodes, name);
}

function deletedNodeScene(name: string, edit: Partial<SceneProgram>, predecessor: string): SceneCase {
    return {
        title: `registers again in the advised retry if its Node was deleted (${name})`,
        start: START,
        async play(scene) {
            deleteNodeOnce(scene, name);
            assert.match(await scene.tryUp(edit), /is not registered[^]*run `pulumi up` again/);
            assert.deepEqual(scene.erased, []);
            await scene.up(edit);
            assert.match(scene.log.join("\n"), new RegExp(`Node ${name} is missing; the kubelet must register again`));
            assert.deepEqual(scene.erased, [predecessor]);
        },
    };
}

describeScenes("a new node that does not become ready", __filename, [
    deletedNodeScene("c4", { cp: "c1=c4 c2 c3" }, "c1"),
    deletedNodeScene("w3", { pools: { pool: "w1=w3 w2" } }, "w1"),
]);
