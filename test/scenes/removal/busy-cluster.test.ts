import assert from "node:assert/strict";
import { BALANCER_HOOKS, ran } from "../../world/engine/scene";
import { describeScenes } from "../../world/engine/describe-scenes";

describeScenes("a busy cluster", __filename, [
    {
        title: "keeps a Deployment within its budget while all workers are replaced",
        start: { cp: "c1", pools: { pool: "w1 w2" } },
        async play(scene) {
            const web = scene.apps.add({ name: "web", replicas: 2, startSeconds: 30, budget: { minAvailable: 1 } });
            await scene.up({ pools: { pool: "w3 w4" } });
            await scene.wait(40);
            assert.deepEqual(scene.erased.sort(), ["w1", "w2"]);
            assert.deepEqual([web.minServing, web.serving, web.nodes], [1, 2, ["w3", "w4"]]);
        },
    },
    {
        title: "keeps a controller out of the balancer after a kill in beforeStop, until the next run",
        start: { cp: "c1 c2 c3", balancer: "nlb", plane: { hooks: BALANCER_HOOKS } },
        async play(scene) {
            const restart = { per: { c3: { restartTriggers: ["1"] } } };
            scene.once(ran("sleep 30"), scene.kill);
            await scene.tryUp(restart);
            const killedAt = scene.sim.events.length;
            await scene.wait(600);
            assert.deepEqual(scene.sim.events.slice(killedAt), []);
            assert.deepEqual(scene.served, ["c1", "c2"]);
            await scene.up(restart);
            await scene.wait(30);
            assert.deepEqual(scene.served, ["c1", "c2", "c3"]);
        },
    },
]);
