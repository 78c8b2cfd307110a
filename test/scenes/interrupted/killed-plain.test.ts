import assert from "node:assert/strict";
import { type Setup, withSetup } from "../../world/soak/setup";
import { SWEPT_EDITS, type SweptEdit } from "../../world/soak/sweep/edits";
import { type Interruption, interruptAndRecover } from "../../world/soak/sweep/sweep";
import { describeScenes, type SceneCase } from "../../world/engine/describe-scenes";

function sweptCase(title: string, edit: SweptEdit, variant: Interruption & Setup & { order: number }): SceneCase {
    return {
        title,
        start: withSetup(edit.start, variant),
        async play(scene) {
            scene.stack.shuffleCalls(variant.order);
            const { steps, violations } = await interruptAndRecover(scene, edit, variant);
            assert.deepEqual([steps.length, violations], [variant.at, []]);
        },
    };
}

describeScenes("one up of plain resources after a killed edit, in a random order of calls", __filename, [
    sweptCase("moves on to a third set of controllers without a balancer", SWEPT_EDITS.controllers, {
        at: 75,
        next: "other",
        form: "new-hosts",
        balancer: "none",
        order: 7,
    }),
    sweptCase("reverts a replaced controller behind a balancer", SWEPT_EDITS.controller, {
        at: 28,
        next: "revert",
        form: "new-names",
        balancer: "nlb",
        order: 2,
    }),
    sweptCase("removes an abandoned worker and keeps a released one", SWEPT_EDITS.release, {
        at: 14,
        next: "revert",
        form: "new-names",
        order: 3,
    }),
]);
