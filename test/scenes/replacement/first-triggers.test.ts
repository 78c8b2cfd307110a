import assert from "node:assert/strict";
import { describeScenes } from "../../world/engine/describe-scenes";

const START = { plain: true, cp: "c1 c2 c3", pools: { pool: "w1 w2" } } as const;

describeScenes("the first triggers of a node", __filename, [
    {
        title: "restart and erase nothing, and neither does their revert",
        start: START,
        async play(scene) {
            for (const edit of [{ all: { triggers: ["i-1"] } }, {}]) {
                assert.equal(await scene.preview(edit), "");
                assert.match(scene.log.join("\n"), /will be updated: triggers changed.*k0s keeps running/);
                await scene.up(edit);
            }
            assert.deepEqual(scene.erased, []);
        },
    },
    {
        title: "are stored although its repair is refused, so that the advice to change them works",
        start: START,
        async play(scene) {
            const host = scene.sim.getHost("w1");
            host.powerOff();
            host.hostName = "renamed";
            host.powerOn();
            await scene.wait(200);
            assert.match(await scene.tryUp({}, { refresh: true }), /change `triggers`.*\n.*first add only those/);
            for (const triggers of [[1], [2]]) {
                const [edit, options] = [
                    { per: { w1: { triggers } } },
                    triggers[0] === 1 ? ({ refresh: true } as const) : {},
                ];
                assert.deepEqual(scene.erased, []);
                assert.equal(await scene.preview(edit, options), "");
                await scene.up(edit, options);
            }
            assert.deepEqual([scene.erased, scene.usable.includes("renamed")], [["w1"], true]);
        },
    },
]);
