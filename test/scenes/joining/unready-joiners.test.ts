// @sampled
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
    { ...deletedNodeScene("c2", { cp: "c1=c2" }, "c1"), start: { ...START, cp: "c1" } },
    {
        title: "names its failing /readyz check, and is the only such voter however often the run is retried",
        start: START,
        async play(scene) {
            const edit = { cp: "c1=c4 c2=c5 c3=c6" };
            const hosts = ["c4", "c5", "c6"].map((name) => scene.sim.getHost(name));
            for (const host of hosts) host.failingReadyChecks = ["kms-providers"];
            for (const seed of [1, 2, 3, 4]) {
                scene.stack.shuffleCalls(seed);
                const errors = await scene.tryUp(edit);
                assert.match(errors, /\/readyz is not ok: the API server fails kms-providers/);
                assert.match(errors, /c\d has not completed its join/);
                assert.deepEqual([scene.sim.memberNames().length, scene.erased], [4, []]);
            }
            for (const host of hosts) host.failingReadyChecks = [];
            await scene.up(edit);
            assert.deepEqual(scene.sim.memberNames().sort(), ["c4", "c5", "c6"]);
        },
    },
    {
        title: "is the only such voter if each run is killed",
        start: START,
        async play(scene) {
            const edit = { cp: "c1=c4 c2=c5 c3=c6" };
            const hosts = ["c4", "c5", "c6"].map((name) => scene.sim.getHost(name));
            for (const host of hosts) host.failingReadyChecks = ["kms-providers"];
            for (const seed of [1, 2, 3, 4]) {
                scene.stack.shuffleCalls(seed);
                scene.sim.world.clock.after(100, () => scene.kill());
                await scene.tryUp(edit);
                await scene.wait();
                assert.equal(scene.sim.memberNames().length, 4);
            }
            for (const host of hosts) host.failingReadyChecks = [];
            await scene.up(edit);
            assert.deepEqual(scene.sim.memberNames().sort(), ["c4", "c5", "c6"]);
        },
    },
    {
        title: "can be replaced by a machine that passes /readyz",
        start: START,
        async play(scene) {
            scene.sim.getHost("c4").failingReadyChecks = ["kms-providers"];
            assert.match(await scene.tryUp({ cp: "c1=c4 c2 c3" }), /kms-providers/);
            await scene.up({ cp: "c1=c5 c2 c3" });
            assert.deepEqual(scene.sim.memberNames().sort(), ["c2", "c3", "c5"]);
        },
    },
    {
        title: "is reported by a refresh if /readyz fails later, until it recovers",
        start: START,
        async play(scene) {
            const host = scene.sim.getHost("c2");
            host.failingReadyChecks = ["kms-providers"];
            assert.equal(await scene.refresh(), "");
            assert.match(scene.warnings, /on c2, \/readyz is not ok: the API server fails kms-providers/);
            host.failingReadyChecks = [];
            await scene.refresh();
            assert.doesNotMatch(scene.warnings, /readyz/);
        },
    },
]);
