import assert from "node:assert/strict";
import { isEviction } from "../../world/engine/scene";
import { describeScenes } from "../../world/engine/describe-scenes";

describeScenes("the example in the engine's README", __filename, [
    {
        title: "a worker replacement that is killed during its drain finishes in the next run",
        start: { cp: "c1", pools: { pool: "w1 w2" } },
        async play(scene) {
            const web = scene.apps.add({ name: "web", replicas: 2, on: ["w1", "w2"], budget: { minAvailable: 1 } });
            scene.once(isEviction, scene.kill);
            await scene.tryUp({ pools: { pool: "w3 w2" } });
            assert.deepEqual(scene.erased, []);
            await scene.up({ pools: { pool: "w3 w2" } });
            assert.deepEqual([scene.erased, web.minServing], [["w1"], 1]);
        },
    },
]);
