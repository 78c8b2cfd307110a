import assert from "node:assert/strict";
import { describeScenes } from "./describe-scenes";

describeScenes("the simulated engine's refresh", __filename, [
    {
        title: "counts the resources whose diff has changes, and stores nothing in a preview",
        start: { cp: "c1", pools: { pool: "w1" }, plain: true },
        async play(scene) {
            const expectNoChanges = true;
            const failure = "pulumi: no changes were expected: w1";
            assert.equal(await scene.refresh({ expectNoChanges }), "");
            scene.sim.getHost("w1").stopService();
            await scene.wait();
            assert.equal(await scene.refresh({ expectNoChanges, previewOnly: true }), failure);
            assert.equal(await scene.preview({}, { expectNoChanges, refresh: true }), failure);
            assert.deepEqual(scene.stack.state.get("w1")?.outs["drift"], []);
            await scene.up({}, { refresh: true });
            assert.deepEqual(scene.usable, ["c1", "w1"]);
        },
    },
]);
