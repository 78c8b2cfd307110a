import assert from "node:assert/strict";
import { describeScenes } from "../../world/engine/describe-scenes";
import { isScript } from "../../world/engine/events";

const START = { plain: true, cp: "c1", pools: { pool: "w1" } };
const WITHOUT_W1 = { pools: {} };
const NEXT_STEP = /Fix the cause on 10\.93\.0\.1[89], then run the command again\./;

describeScenes("a command that fails during a removal", __filename, [
    {
        title: "says how to finish the removal, and how to keep the node",
        start: START,
        async play(scene) {
            const { failingScripts } = scene.sim.getHost("w1");
            failingScripts.set("reset", "No space left on device");
            assert.match(await scene.tryUp(WITHOUT_W1), new RegExp(`${NEXT_STEP.source}\nTo keep this node`));
            failingScripts.clear();
            await scene.up(WITHOUT_W1);
        },
    },
    {
        title: "says how to finish the removal of an abandoned join",
        start: START,
        async play(scene) {
            scene.once(isScript("token-invalidate"), scene.kill);
            await scene.tryUp({ pools: { pool: "w1 w2" } });
            await scene.wait();
            const { failingScripts } = scene.sim.getHost("w2");
            failingScripts.set("reset", "No space left on device");
            assert.match(await scene.tryUp(), NEXT_STEP);
            failingScripts.clear();
            await scene.up();
        },
    },
]);
