import assert from "node:assert/strict";
import { isReset, isScript, type Matcher, serviceActionOf } from "../../world/engine/events";
import { MOVE_STEPS } from "../../world/engine/move-steps";
import type { Scene } from "../../world/engine/scene";
import { SWEPT_EDITS, type SweptEdit } from "../../world/soak/sweep/edits";
import { interruptAndRecover } from "../../world/soak/sweep/sweep";
import { describeScenes } from "../../world/engine/describe-scenes";

const { controllers, move, join, shrink } = SWEPT_EDITS;

async function assertReverted(scene: Scene, edit: SweptEdit, at: Matcher): Promise<void> {
    const { violations } = await interruptAndRecover(scene, edit, { at, next: "revert" });
    assert.deepEqual(violations, []);
}

describeScenes("one plain up after a killed edit", __filename, [
    {
        title: "restores a volume that a move has deleted",
        start: move.start,
        play: (scene) => assertReverted(scene, move, MOVE_STEPS["the check without a volume"]),
    },
    {
        title: "removes a controller whose join had yielded the lock",
        start: join.start,
        async play(scene) {
            const grown = { cp: "c1 c2 c3" };
            const isAfterBothJoins: Matcher = (event) => isScript("backup")(event) && scene.sim.members().length === 3;
            await assertReverted(scene, { ...join, prepare: () => grown }, isAfterBothJoins);
            assert.deepEqual(scene.erased.toSorted(), ["c2", "c3"]);
        },
    },
    {
        title: "rejoins erased controllers on which beforeStop has closed the join port",
        start: { ...controllers.start, pools: {} },
        async play(scene) {
            await scene.up({ cp: "c1" });
            scene.once((event) => serviceActionOf(event) === "start", scene.kill);
            await scene.tryUp();
            await scene.wait(30);
            await scene.up();
            assert.deepEqual(scene.usable, ["c1", "c2", "c3"]);
        },
    },
    {
        title: "joins a controller before the one whose join port is still closed, with --parallel 1",
        start: { ...controllers.start, pools: {} },
        async play(scene) {
            await scene.up({ cp: "c1" });
            scene.once((event) => serviceActionOf(event) === "start", scene.kill);
            await scene.tryUp({ cp: "c1 - c3" });
            await scene.wait(30);
            await scene.up({}, { parallel: 1 });
            assert.deepEqual(scene.usable, ["c1", "c2", "c3"]);
        },
    },
    {
        title: "forgets a leave that was announced but not carried out",
        start: shrink.start,
        play: (scene) => assertReverted(scene, shrink, ({ values }) => /leave-member-id/.test(values?.["body"] ?? "")),
    },
    {
        title: "deletes the pod of a health check",
        start: join.start,
        play(scene) {
            const restart = { ...join, prepare: () => ({ all: { restartTriggers: ["1"] } }) };
            return assertReverted(scene, restart, ({ detail }) => /^POST .*kube-system\/pods$/.test(detail));
        },
    },
    {
        title: "rejoins an erased controller while the next has left etcd but not lost its Node",
        start: controllers.start,
        play: (scene) =>
            assertReverted(scene, controllers, (event) => serviceActionOf(event) === "end" && event.host === "c3"),
    },
    {
        title: "reinstalls the erased worker before it erases the next",
        start: { ...join.start, all: { triggers: [0] } },
        async play(scene) {
            const reinstalled = { args: { pool: { triggers: ["again"] } } };
            scene.once(({ detail }) => /^DELETE .*pulumi-mke-node-w1$/.test(detail), scene.kill);
            await scene.tryUp(reinstalled);
            let usable: string[] = [];
            scene.once(
                (event) => isReset(event) && event.host === "w2",
                () => (usable = scene.usable),
            );
            await scene.up(reinstalled);
            assert.deepEqual(usable, ["c1", "w1"]);
        },
    },
]);
