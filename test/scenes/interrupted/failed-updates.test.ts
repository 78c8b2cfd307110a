/** Pulumi stores a failed update with its previous inputs, and passes those to the `diff` of a refresh or a cascade. */
import assert from "node:assert/strict";
import { describeScenes, type SceneCase } from "../../world/engine/describe-scenes";
import { serviceActionOf } from "../../world/engine/events";
import type { Scene } from "../../world/engine/scene";
import type { SceneProgram } from "../../world/engine/scene-program";
import { K0S_VERSION } from "../../world/sim/cluster-setup";
import { runningVersion, upgradeTo } from "../../world/support/upgrade";

const NEWER = "v1.36.4+k0s.0";
const START = { cp: "c1", pools: { pool: "w1" }, plain: true };
const k0sConfig = { spec: { workerProfiles: [{ name: "default", values: { maxPods: 200 } }] } };

/** Upgrades c1 and changes a worker profile. The restart of w1 fails, and so does c1's update, with its new outputs. */
async function failAfterUpgrade(scene: Scene): Promise<Partial<SceneProgram>> {
    await scene.up({ plane: upgradeTo(scene.sim, K0S_VERSION) });
    const edit = { plane: { ...upgradeTo(scene.sim, NEWER), k0sConfig } };
    const { failingScripts } = scene.sim.getHost("w1");
    failingScripts.set("service", "the job failed");
    assert.match(await scene.tryUp(edit), /^c1: .*the job failed/s);
    failingScripts.clear();
    return edit;
}

const retries = (["up", "refresh, then up", "up --refresh"] as const).map((commands): SceneCase => ({
    title: `${commands} finishes an upgrade that has failed at a worker's restart`,
    start: START,
    async play(scene) {
        const edit = await failAfterUpgrade(scene);
        const since = scene.sim.events.length;
        if (commands === "refresh, then up") {
            assert.equal(await scene.refresh(), "");
            assert.doesNotMatch(scene.log.join("\n"), /c1: drift/);
        }
        const options = commands === "up --refresh" ? ({ refresh: true } as const) : {};
        assert.equal(await scene.preview(edit, options), "");
        await scene.up(edit, options);
        const restarts = scene.sim.events.slice(since).filter((event) => serviceActionOf(event) === "restart");
        assert.deepEqual(
            [runningVersion(scene.sim.getHost("c1")), restarts.map(({ host }) => host), scene.usable],
            [NEWER, ["w1"], ["c1", "w1"]],
        );
    },
}));

describeScenes("after a failed update", __filename, [
    ...retries,
    {
        title: "the state has the previous inputs and the new outputs, and a refresh clears the failure's mark",
        start: START,
        async play(scene) {
            await failAfterUpgrade(scene);
            const read = (): unknown[] => {
                const { inputs, outs, isUnfinished } = scene.stack.state.get("c1") ?? assert.fail();
                return [inputs["k0sConfig"], outs["k0sConfig"], isUnfinished];
            };
            assert.deepEqual(read(), [undefined, k0sConfig, true]);
            assert.equal(await scene.refresh(), "");
            assert.deepEqual(read(), [undefined, k0sConfig, false]);
        },
    },
    {
        title: "the replacement of the node's machine is not refused as a downgrade",
        start: START,
        async play(scene) {
            await failAfterUpgrade(scene);
            const outcomes = await scene.stack.deleteForMachineReplacement("c1");
            assert.deepEqual(
                outcomes.map(({ method }) => method),
                ["delete"],
            );
        },
    },
]);
