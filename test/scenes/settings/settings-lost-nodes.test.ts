import assert from "node:assert/strict";
import { atNth, type Matcher, serviceActionOf } from "../../world/engine/events";
import { leftovers } from "../../world/engine/leftovers";
import type { Scene } from "../../world/engine/scene";
import type { SceneProgram } from "../../world/engine/scene-program";
import { holdersOf, storedDrift, withSpec } from "../../world/engine/settings";
import { Manifests } from "../../world/sim/k0s/manifests";
import { describeScenes } from "../../world/engine/describe-scenes";

const ONE = { cp: "c1", pools: { pool: "w1 w2" } } as const;
const THREE = { cp: "c1 c2 c3", role: "controller" } as const;
const ALL = ["c1", "c2", "c3"];

const isRestart: Matcher = (event) => serviceActionOf(event) === "restart";
const withArgs = (extraArgs: object) => withSpec({ scheduler: { extraArgs } });
const EDIT = withArgs({ v: "edited" });
const TYPO_ON_C2 = { ...EDIT, per: { c2: withSpec({ scheduler: { extraArgs: { "no-such-flag": "1" } } }).plane } };

async function killAtSecondRestart(scene: Scene, edit: Partial<SceneProgram>): Promise<void> {
    scene.on(atNth(2, isRestart, scene.kill));
    await scene.tryUp(edit);
    await scene.wait(30);
}

function assertAllHave(scene: Scene, text: string): void {
    assert.deepEqual([holdersOf(scene, text), leftovers(scene.sim, ALL), storedDrift(scene)], [ALL, [], []]);
}

describeScenes("nodes that go down during a change of settings", __filename, [
    {
        title: "a worker's lost machine causes no rollback",
        start: { ...ONE, cp: "c1 c2 c3" },
        async play(scene) {
            new Manifests(scene.sim.cluster);
            scene.once(isRestart, () => scene.sim.getHost("w2").powerOff());
            await scene.up(EDIT);
            assert.deepEqual(holdersOf(scene, "edited"), ALL);
            assert.equal(scene.warnings.match(/w2 has gone silent/g)?.length, 1);
        },
    },
    {
        title: "a silent worker that responds only to SSH causes a rollback",
        start: ONE,
        async play(scene) {
            const worker = scene.sim.getHost("w2");
            worker.addFirewallRule({ port: 10250 });
            scene.once(isRestart, () => worker.stopService());
            assert.match(await scene.tryUp(EDIT), /w2 does not renew/);
            assert.deepEqual(holdersOf(scene, "edited"), []);
        },
    },
    {
        title: "one up applies the correction of a killed edit that has broken an adopted controller",
        start: { ...THREE, ...withArgs({ v: "adopted" }) },
        async play(scene) {
            await killAtSecondRestart(scene, TYPO_ON_C2);
            await scene.up(withArgs({ v: "corrected" }));
            assertAllHave(scene, "corrected");
        },
    },
]);
