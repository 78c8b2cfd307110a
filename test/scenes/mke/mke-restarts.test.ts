import assert from "node:assert/strict";
import { describeScenes } from "../../world/engine/describe-scenes";
import type { Scene } from "../../world/engine/scene";
import { hostEntry, SimMke } from "../../world/sim/mke";

const START = { plain: true, role: "controller+worker", cp: "c1 c2 c3" } as const;
const WARNING = "MKE's own Deployments and StatefulSets will be RESTARTED";

/** Asserts that the preview warns once, and that the only restart happens while etcd has `members` members. */
async function assertOneRestart(scene: Scene, cp: string, members: number): Promise<void> {
    const { sim } = scene;
    new SimMke(
        sim.cluster,
        START.cp.split(" ").map((name) => hostEntry(sim.getHost(name).address)),
    );
    await scene.wait(30);
    const restarts: number[] = [];
    scene.on(({ detail }) => {
        if (/^PATCH .*\/deployments\/dex/.test(detail)) restarts.push(sim.cluster.etcd.members.length);
    });
    assert.equal(await scene.preview({ cp }), "");
    const warnings = scene.log.filter((line) => line.includes(WARNING));
    await scene.up({ cp });
    assert.deepEqual([warnings.length, restarts], [1, [members]]);
}

describeScenes("MKE's workloads restart once, as the preview says", __filename, [
    { title: "when a controller is replaced", start: START, play: (scene) => assertOneRestart(scene, "c1 c2 c4", 3) },
    { title: "when two controllers join", start: START, play: (scene) => assertOneRestart(scene, "c1 c2 c3 c4 c5", 5) },
    {
        title: "when all controllers of a component are replaced @long",
        start: { ...START, plain: false },
        play: (scene) => assertOneRestart(scene, "c4 c5 c6", 3),
    },
    {
        title: "when a controller joins beside one that was released from the state",
        start: START,
        async play(scene) {
            scene.stack.state.delete("c3");
            await assertOneRestart(scene, "c1 c2 c4", 4);
        },
    },
]);
