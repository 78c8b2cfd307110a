import assert from "node:assert/strict";
import { describeScenes } from "../../world/engine/describe-scenes";
import type { SceneStart } from "../../world/engine/scene";

const START: SceneStart = { plain: true, cp: "c1 c2 c3", pools: { pool: "w1" } };

describeScenes("what a replacement announces", __filename, [
    {
        title: "`--replace` reports no lost state, and only suspects it if the state cannot be read",
        start: { ...START, cp: "c1" },
        async play(scene) {
            await scene.up({}, { replaces: ["w1"] });
            assert.match(scene.log.join("\n"), /^w1: adopted after/m);
            assert.doesNotMatch(scene.warnings, /taking over|state delete/);
            await scene.up({}, { replaces: ["w1"], failsExport: true });
            assert.match(scene.warnings, /but may not be recorded in this stack's state\n.*expected after `--replace`/);
            assert.deepEqual(scene.erased, []);
        },
    },
    {
        title: "a controller that is named as dead, or that a refresh could not reach, is not said to leave last",
        start: START,
        async play(scene) {
            const [old, successor] = ["c2", "c4"].map((name) => scene.sim.getHost(name).address) as [string, string];
            const effectOf = async (env = {}): Promise<string | undefined> => {
                await scene.preview({ cp: "c1 c2=c4 c3" }, { env: { PULUMI_MKE_PREVIEW: "offline", ...env } });
                return /^c2: .*Effect: (.*)/m.exec(scene.log.join("\n"))?.[1];
            };
            const removal = `${old} is drained, removed from etcd and ERASED`;
            const leavesFirst = `${removal}; if it is dead, it leaves before ${successor} joins`;
            assert.equal(await effectOf(), `${successor} joins first; then ${removal}`);
            scene.sim.getHost("c2").powerOff();
            await scene.wait();
            assert.equal(await effectOf({ PULUMI_MKE_REMOVE_UNREACHABLE: old }), leavesFirst);
            await scene.refresh();
            assert.equal(await effectOf(), leavesFirst);
        },
    },
]);
