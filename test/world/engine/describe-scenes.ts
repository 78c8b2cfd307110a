import assert from "node:assert/strict";
import { after, describe, it } from "mocha";
import { assertNoFalseAlarm } from "./false-alarms";
import { ForkedCases, serveCases } from "./forked-cases";
import { Scene, type SceneStart } from "./scene";
import { withSimulation } from "./setup";

export interface SceneCase {
    readonly title: string;
    readonly start: SceneStart;
    /** The drift that the scene leaves on purpose, and that only a refresh after its last `up` finds. */
    readonly remainingDrift?: RegExp;
    readonly play: (scene: Scene) => Promise<void>;
}

/** Call once per test file, with its `__filename`. The file runs again in a child process, which plays the scenes on virtual time. */
export function describeScenes(subject: string, file: string, scenes: readonly SceneCase[]): void {
    if (require.main?.filename === file) {
        return serveCases((index) => {
            const { start, play, remainingDrift } = scenes[index] ?? assert.fail(`there is no scene ${index}`);
            return withSimulation({ seed: index + 1 }, async (sim, stack) => {
                const scene = await Scene.adopt(sim, stack, start);
                await play(scene);
                await assertNoFalseAlarm(scene, remainingDrift);
            });
        });
    }
    describe(subject, function () {
        this.timeout("5m");
        const cases = new ForkedCases(file);
        after(() => cases.close());

        for (const [index, { title }] of scenes.entries()) it(title, () => cases.run(index));
    });
}

/** The options for the `pulumi up` that an error advises. */
export function advisedOverride(error: string): { readonly env: Record<string, string> } {
    const [, name = "", value = ""] =
        /^ +(PULUMI_MKE_\w+)='?([^' ]+)'? pulumi up(?: --refresh)?$/m.exec(error) ?? assert.fail(error);
    return { env: { [name]: value } };
}

/** The same for a sentence of drift, which has one line and quotes its command. */
export function overrideInDrift(drift: string): ReturnType<typeof advisedOverride> {
    return advisedOverride(drift.replace(/`(PULUMI_[^`]*)`/, "\n    $1\n"));
}
