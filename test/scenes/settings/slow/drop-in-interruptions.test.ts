import assert from "node:assert/strict";
import { SAVED_DROP_INS_PATH } from "../../../../provider/model/machine/saved-drop-ins";
import { atNth, isScript, isStep } from "../../../world/engine/events";
import type { Scene } from "../../../world/engine/scene";
import { DROP_IN, isRestart } from "../../../world/support/upgrade";
import {
    assertSettled,
    BAD,
    contentOn,
    describeWithContainerd,
    FIXED,
    GOOD,
    killBeforeCheck,
    MIRRORS,
    onPool,
    OTHER_DROP_IN,
    plain,
    RESTORED,
    start,
    withDropIn,
    writesDropIn,
} from "../drop-in-scenes";

const SPEC_FILE = "/etc/spec.json";
const RUNC = 'plugins."io.containerd.cri.v1.runtime".containerd.runtimes.runc';
const NEEDS_SPEC = `version = 3\n[${RUNC}]\nbase_runtime_spec = "${SPEC_FILE}"\n`;
const WITH_SPEC = { args: { pool: { files: { ...withDropIn(NEEDS_SPEC).files, [SPEC_FILE]: { content: "{}" } } } } };

/** Kills the run at the nth change or check of the plugin, counted from the write of the drop-in. */
function killAtStep(scene: Scene, count: number): () => void {
    let hasWritten = false;
    const kill = atNth(count, (event) => isStep(event) || isScript("list-plugins")(event), scene.kill);
    return scene.on((event) => {
        hasWritten ||= writesDropIn(event);
        if (hasWritten) kill(event);
    });
}

describeWithContainerd("an interrupted update with a drop-in that stops the CRI plugin", __filename, [
    ...[1, 2, 3, 4, 5, 6, 7, 8, 9, 10].flatMap((count) =>
        ["retry", "revert"].map((next) => ({
            title: `killed at step ${count}: a ${next} brings the old drop-in back${count === 3 ? "" : " @long"}`,
            start: plain,
            async play(scene: Scene) {
                await scene.up(onPool(GOOD));
                const stop = killAtStep(scene, count);
                await scene.tryUp(onPool(BAD));
                stop();
                await scene.wait();
                if (next === "retry") assert.match(await scene.tryUp(onPool(BAD)), RESTORED);
                else await scene.up(onPool(GOOD));
                assert.deepEqual(contentOn(scene, "w1 w2"), [GOOD, GOOD]);
                await scene.up(onPool(GOOD));
                assertSettled(scene, "c1 w1 w2");
            },
        })),
    ),
    {
        title: "is rolled back by the provider after the CLI has exited",
        start: plain,
        async play(scene) {
            await scene.up(onPool(GOOD));
            // Stands for the closed port of the engine.
            const from = /if \(address === undefined \|\| !\(await refusesConnections\(address\)\)\)/;
            scene.stack.patches = [{ file: "basics/engine", from, to: "if (globalThis.cliHasExited !== true)" }];
            scene.once(writesDropIn, () => {
                scene.cancel();
                scene.sim.world.clock.after(2, () => Object.assign(globalThis, { cliHasExited: true }));
            });
            await scene.tryUp(onPool(BAD));
            Object.assign(globalThis, { cliHasExited: false });
            assert.deepEqual(contentOn(scene, "w1 w2"), [GOOD, GOOD]);
            await scene.up(onPool(GOOD));
        },
    },
    {
        title: "is rolled back if a later file cannot be copied",
        start,
        async play(scene) {
            const { failingScripts } = scene.sim.getHost("w1");
            scene.once(
                (event) => isScript("upload-begin")(event) && event.values?.["FILE"] === "/opt/large",
                ({ detail }) => {
                    failingScripts.set(detail, "No space left on device");
                    queueMicrotask(() => failingScripts.clear());
                },
            );
            const files = { ...withDropIn(BAD).files, "/opt/large": { content: "x" } };
            const errors = await scene.tryUp({ args: { pool: { files } } });
            assert.match(errors, /No space left on device/);
            assert.match(errors, RESTORED);
            assert.deepEqual(contentOn(scene, "w1 w2"), [undefined, undefined]);
            await scene.up();
        },
    },
    ...Object.entries({
        "a setting": { environment: { GOGC: "80" } },
        restartTriggers: { restartTriggers: ["1"] },
    }).map(([subject, inputs]) => ({
        title: `beside ${subject}, its retry does not restart the only controller`,
        start: plain,
        async play(scene: Scene) {
            const edit = { plane: { ...withDropIn(BAD), ...inputs } };
            await killBeforeCheck(scene, edit);
            assert.equal(scene.sim.getHost("c1").files.owner(SAVED_DROP_INS_PATH).mode, 0o600);
            assert.match(await scene.tryUp(edit), RESTORED);
            await scene.up();
            assert.deepEqual(scene.sim.events.filter(isRestart), []);
            assertSettled(scene, "c1 w1 w2");
        },
    })),
    {
        title: "is not what the rollback of a second bad edit restores",
        start,
        async play(scene) {
            await scene.up(onPool(GOOD));
            await killBeforeCheck(scene, onPool(BAD));
            assert.match(await scene.tryUp(onPool(FIXED + MIRRORS)), RESTORED);
            assert.deepEqual(contentOn(scene, "w1 w2"), [GOOD, GOOD]);
            await scene.up(onPool(FIXED));
            assertSettled(scene, "c1 w1 w2");
        },
    },
    {
        title: "keeps an administrator's repair in the retry's rollback",
        start: plain,
        async play(scene) {
            await scene.up(onPool(GOOD));
            await killBeforeCheck(scene, onPool(BAD));
            scene.sim.getHost("w1").files.write(DROP_IN, FIXED);
            await scene.wait(60);
            assert.match(await scene.tryUp(onPool(BAD)), RESTORED);
            assert.deepEqual(contentOn(scene, "w1 w2"), [FIXED, GOOD]);
            await scene.up(onPool(GOOD));
            assert.deepEqual(contentOn(scene, "w1 w2"), [GOOD, GOOD]);
        },
    },
    {
        title: "is completed by an edit that adds the file which the drop-in needs",
        start: plain,
        async play(scene) {
            await killBeforeCheck(scene, onPool(NEEDS_SPEC));
            await scene.up(WITH_SPEC);
            assert.deepEqual(contentOn(scene, "w1 w2"), [NEEDS_SPEC, NEEDS_SPEC]);
            assert.deepEqual(scene.sim.events.filter(isRestart), []);
        },
    },
    {
        title: "keeps a dropped file that the old drop-in needs, also in a retry",
        start,
        async play(scene) {
            await scene.up(WITH_SPEC);
            for (const _attempt of [1, 2]) assert.match(await scene.tryUp(onPool(BAD)), RESTORED);
            assert.deepEqual(contentOn(scene, "w1 w2", SPEC_FILE), ["{}", "{}"]);
            await scene.up(onPool(FIXED));
            assert.deepEqual(contentOn(scene, "w1 w2", SPEC_FILE), [undefined, undefined]);
        },
    },
    ...Object.entries({ "a removal": {}, "a renaming": onPool(BAD, OTHER_DROP_IN) }).map(([subject, edit]) => ({
        title: `the revert of ${subject} brings back the drop-in that was already deleted`,
        start: plain,
        async play(scene: Scene) {
            await scene.up(onPool(GOOD));
            await killBeforeCheck(scene, edit, isScript("remove-material"));
            assert.deepEqual(contentOn(scene, "w1 w2"), [undefined, GOOD]);
            await scene.up(onPool(GOOD));
            assert.deepEqual(contentOn(scene, "w1 w2"), [GOOD, GOOD]);
            assertSettled(scene, "c1 w1 w2");
        },
    })),
    {
        title: "a deleted file is no drift once its administrator has put it back and declared it",
        start: plain,
        async play(scene) {
            const edit = { per: { w1: withDropIn("x", "/etc/example.conf") } };
            await scene.up(edit);
            await scene.up();
            scene.sim.getHost("w1").files.write("/etc/example.conf", "x");
            await scene.up(edit);
            assert.equal(await scene.refresh(), "");
            assert.doesNotMatch(scene.log.join("\n"), /example\.conf/);
        },
    },
]);
