import assert from "node:assert/strict";
import { launchUnmanaged, terminateUnmanaged } from "../../world/sim";
import { ran } from "../../world/engine/scene";
import { describeScenes } from "../../world/engine/describe-scenes";

const start = { cp: "c1", role: "controller", balancer: "spread" } as const;

describeScenes("an autoscaler's Nodes", __filename, [
    {
        title: "block neither a rollout nor a replacement while they start or terminate",
        start: { ...start, pools: { pool: "w1" } },
        async play(scene) {
            const { sim } = scene;
            launchUnmanaged(sim, "old", 1);
            await scene.wait(5);
            terminateUnmanaged(sim, "old", 3600);
            await scene.wait(60);
            launchUnmanaged(sim, "new", 290);
            await scene.wait(65);
            await scene.up({
                cp: "c2",
                args: { pool: { maintenance: { id: "a", reboot: "never", commands: ["echo patch"] } } },
            });
            assert.deepEqual([scene.erased, sim.events.some(ran("echo patch", "w1"))], [["c1"], true]);
        },
    },
    {
        title: "keep the old controller if they turn NotReady after its successor has joined",
        start: { ...start, all: { hooks: { afterAdd: ["sleep 60"] } } },
        async play(scene) {
            launchUnmanaged(scene.sim, "auto", 1);
            scene.once(ran("sleep 60", "c2"), () => scene.sim.getHost("auto").powerOff());
            assert.match(await scene.tryUp({ cp: "c2" }), /Node auto is NotReady/);
            assert.deepEqual(scene.erased, []);
        },
    },
]);
