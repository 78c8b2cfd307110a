// @sampled
/** Runs that are killed after their last write to the host's marker, and before Pulumi saves the state. */
import assert from "node:assert/strict";
import { ENVIRONMENT_PATH } from "../../../provider/adapters/k0s/environment";
import { markerText } from "../../world/engine/queries";
import type { Scene } from "../../world/engine/scene";
import type { SharedInputs } from "../../world/engine/scene-program";
import { isRestart } from "../../world/support/upgrade";
import { describeScenes, type SceneCase } from "../../world/engine/describe-scenes";

const start = { cp: "c1", pools: { pool: "w1" } };
const FILE = "/etc/example/a.conf";
const SETTINGS: SharedInputs = {
    installFlags: ["--debug"],
    taints: ["example:NoSchedule"],
    environment: { EXAMPLE: "1" },
    files: { [FILE]: { content: "1" } },
};
const withW2 = (inputs: SharedInputs = {}) => ({ pools: { pool: "w1 w2" }, per: { w2: inputs } });

async function killLate(scene: Scene, inputs: SharedInputs): Promise<void> {
    const isBusy = (): boolean => markerText(scene.sim.getHost("w2")).includes('"operation"');
    const storedBefore = scene.stack.state.get("pool-n2")?.outs;
    let wasBusy = false;
    // An event precedes its script's effect.
    const unsubscribe = scene.on(() =>
        queueMicrotask(() => {
            if (wasBusy && !isBusy()) scene.kill();
            wasBusy = isBusy();
        }),
    );
    await scene.tryUp(withW2(inputs));
    unsubscribe();
    assert.deepEqual([isBusy(), scene.stack.state.get("pool-n2")?.outs], [false, storedBefore]);
    await scene.wait();
}

/** Like a kill after the operation has also released its lock. */
async function upWithoutSaving(scene: Scene, inputs: SharedInputs): Promise<void> {
    const stored = structuredClone(scene.stack.state.get("pool-n2"));
    await scene.up(withW2(inputs));
    if (stored === undefined) scene.stack.state.delete("pool-n2");
    else scene.stack.state.set("pool-n2", stored);
}

/** Checks whether each of `SETTINGS` is in effect, and that no drift remains. */
async function assertSettings(scene: Scene, areSet: boolean): Promise<void> {
    const { units, files } = scene.sim.getHost("w2");
    const isTainted = JSON.stringify(scene.node("w2")?.spec).includes("example");
    assert.deepEqual(
        [units.installed?.flag("debug") === "true", isTainted, files.exists(ENVIRONMENT_PATH), files.exists(FILE)],
        [areSet, areSet, areSet, areSet],
    );
    await scene.refresh();
    assert.deepEqual(scene.stack.state.get("pool-n2")?.outs["drift"], []);
}

describeScenes("after a kill that precedes only the saving of the state", __filename, [
    ...[true, false].map((areAdded): SceneCase => ({
        title: `a create that resumes its join applies the ${areAdded ? "added" : "dropped"} inputs`,
        start,
        async play(scene) {
            await killLate(scene, areAdded ? {} : SETTINGS);
            await scene.up(withW2(areAdded ? SETTINGS : {}));
            await assertSettings(scene, areAdded);
        },
    })),
    ...[true, false].map((areAdded): SceneCase => ({
        title: `a create that adopts its node reports the ${areAdded ? "added" : "dropped"} inputs, and the next run applies the change`,
        start,
        async play(scene) {
            await upWithoutSaving(scene, areAdded ? {} : SETTINGS);
            const program = withW2(areAdded ? SETTINGS : {});
            await scene.up(program);
            assert.match(scene.warnings, /other values of installFlags, taints, environment, files$/m);
            await scene.up(program);
            await assertSettings(scene, areAdded);
        },
    })),
    {
        title: "a failed join's retry reports only the changed `restartTriggers`, and the next run restarts k0s",
        start,
        async play(scene) {
            const { failingScripts } = scene.sim.getHost("w2");
            const inputs = { ...SETTINGS, restartTriggers: [1] };
            failingScripts.set("install-service", "the disk is full");
            await scene.tryUp(withW2(inputs));
            failingScripts.clear();
            await upWithoutSaving(scene, inputs);
            const program = withW2({ ...inputs, restartTriggers: [2] });
            await scene.up(program);
            assert.match(scene.warnings, /other values of restartTriggers$/m);
            await scene.refresh();
            await scene.up(program);
            assert.equal(scene.sim.events.filter(isRestart).length, 1);
        },
    },
    ...["a refresh", "another edit", "an edit with an offline preview"].map((trigger): SceneCase => ({
        title: `${trigger} leads to the revert of an update`,
        start: trigger.includes("offline") ? { ...start, all: { preview: "offline" } } : start,
        async play(scene) {
            await scene.up(withW2());
            await killLate(scene, SETTINGS);
            if (trigger === "a refresh") await scene.refresh();
            const program = withW2(trigger === "a refresh" ? {} : { labels: { zone: "a" } });
            if (trigger.includes("offline")) {
                await scene.up(program);
                assert.match(scene.warnings, /needs a restart of k0s, [^]*The next `pulumi up` announces and runs it/);
            }
            await scene.up(program);
            await assertSettings(scene, false);
        },
    })),
]);
