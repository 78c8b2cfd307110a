import assert from "node:assert/strict";
import { describeScenes } from "../../world/engine/describe-scenes";
import { isScript } from "../../world/engine/events";
import type { Scene } from "../../world/engine/scene";

const start = { plain: true, cp: "c1", role: "controller", pools: { pool: "w1" } } as const;
const WITH_W2 = { pools: { pool: "w1 w2" } };

async function abandonW2(scene: Scene): Promise<void> {
    scene.once(isScript("token-invalidate"), scene.kill);
    await scene.tryUp(WITH_W2);
    await scene.wait(120);
}

describeScenes("the advice beside an abandoned join", __filename, [
    {
        title: "moves its local volume, when the rule is put on the node that is declared again",
        start,
        async play(scene) {
            await abandonW2(scene);
            scene.apps.add({ name: "db", kind: "StatefulSet", on: ["w2"], volume: "local" });
            const advice =
                /declare this node again, put this rule first in its `drain.rules`, .* and drop the node:\n +(.*)/;
            assert.match(await scene.preview(), advice);
            const errors = await scene.tryUp();
            assert.doesNotMatch(errors, /revert the change/);
            assert.match(scene.log.join("\n"), /stays for now: .*\n.* exists only on Node/);
            const [, rule = ""] = advice.exec(errors) ?? assert.fail(errors);
            const rules = [JSON.parse(rule.replace(/(\w+): /g, '"$1": ')) as object];
            await scene.up({ ...WITH_W2, per: { w2: { drain: { rules } } } });
            await scene.up();
            assert.deepEqual(scene.erased, ["w2"]);
            assert.match(scene.log.join("\n"), /moved claim default\/data-db-0/);
        },
    },
    {
        title: "gives its pods more time, when the timeout is raised on the node that is declared again",
        start: { ...start, all: { drain: { timeout: 60 } } },
        async play(scene) {
            await abandonW2(scene);
            scene.apps.add({ name: "slow", replicas: 1, on: ["w2"], startSeconds: 200 });
            assert.match(await scene.tryUp(), /declare this node again and store a higher `drain.timeout`/);
            await scene.up({ ...WITH_W2, per: { w2: { drain: { timeout: 600 } } } });
            await scene.up();
            assert.deepEqual(scene.erased, ["w2"]);
        },
    },
]);
