import assert from "node:assert/strict";
import type { DrainRule } from "pulumi-mke";
import { parse } from "yaml";
import { advisedOverride, describeScenes } from "../../world/engine/describe-scenes";
import { MOVE_STEPS } from "../../world/engine/move-steps";
import type { Scene, SceneStart } from "../../world/engine/scene";
import type { SceneProgram } from "../../world/engine/scene-program";
import type { App, AppOptions } from "../../world/sim";

const start: SceneStart = { plain: true, cp: "c1", role: "controller", pools: { pool: "w1 w2 w3" } };
const components: SceneStart = { ...start, plain: false, pools: { pool: "w1", other: "w2" } };
const DB: AppOptions = { name: "db", kind: "StatefulSet", on: ["w1"], volume: "local" };
const MOVE: DrainRule = { volumes: "move" };
const SAME_COMMIT = /add `(\{.*?\})` to `drain.rules` of every worker that remains in the program/;
const WITHOUT_W1 = { pools: { pool: "w2 w3" } };

const withRules = (...rules: DrainRule[]) => ({ drain: { rules } });
const deleteW1 = (...rules: DrainRule[]): Partial<SceneProgram> => ({
    ...WITHOUT_W1,
    args: { pool: withRules(...rules) },
});

function assertMoved(scene: Scene, db: App): void {
    assert.deepEqual(scene.erased, ["w1"]);
    assert.deepEqual([...db.volumeAffinities.values()].flatMap(Object.values).includes("w1"), false);
    assert.equal(db.serving, 1);
    assert.ok(!scene.sim.events.some(({ detail }) => /^DELETE .*persistentvolumeclaims/.test(detail)));
}

describeScenes("the rules that a deleted resource inherits", __filename, [
    {
        title: "moves a volume if the rule that the refusal prints is added in the same commit",
        start,
        async play(scene) {
            const db = scene.apps.add(DB);
            const refusal = await scene.preview(WITHOUT_W1);
            const rule = parse(SAME_COMMIT.exec(refusal)?.[1] ?? assert.fail(refusal)) as DrainRule;
            assert.equal(await scene.preview(deleteW1(rule)), "");
            assert.match(scene.warnings, /claim default\/data-db-0 would be moved/);
            assert.doesNotMatch(scene.warnings, /refused/);
            await scene.up(deleteW1(rule));
            assertMoved(scene, db);
        },
    },
    {
        title: "requires a move on every remaining worker, however its rule is worded",
        start,
        async play(scene) {
            const db = scene.apps.add(DB);
            const withW3 = (rule: DrainRule) => ({ ...deleteW1(MOVE), per: { w3: withRules(rule) } });
            assert.match(await scene.preview(withW3({ ...MOVE, namespace: "other" })), SAME_COMMIT);
            assert.match(await scene.tryUp(withW3({ ...MOVE, namespace: "other" })), SAME_COMMIT);
            await scene.up(withW3({ ...MOVE, selector: "app=db" }));
            assertMoved(scene, db);
        },
    },
    {
        title: "only warns in a preview that does not know a remaining worker's rules",
        start,
        async play(scene) {
            scene.apps.add(DB);
            assert.equal(await scene.preview(deleteW1(MOVE), { unknownInputs: { w3: ["drain"] } }), "");
            assert.match(scene.warnings, /exists only on Node w1/);
        },
    },
    {
        title: "inherits no rule that loses data",
        start,
        async play(scene) {
            scene.apps.add({ ...DB, on: ["w1", "w2"], readiness: "probe" });
            for (const rule of [{ volumes: "discard" }, { volumes: "recreate", synced: "ready" }] as const)
                assert.match(await scene.tryUp(deleteW1(rule)), /exists only on Node w1/);
            assert.deepEqual(scene.erased, []);
        },
    },
    {
        title: "follows a stored rule first, and advises an earlier run if that rule fails",
        start: { ...start, all: withRules({ volumes: "recreate", synced: "ready" }) },
        async play(scene) {
            scene.apps.add(DB);
            assert.match(await scene.tryUp(deleteW1(MOVE)), /revert the change, put .*"move".* store that/);
            assert.deepEqual(scene.erased, []);
        },
    },
    {
        title: "still moves a volume if the user gives up another that cannot move",
        start,
        async play(scene) {
            const db = scene.apps.add(DB);
            scene.apps.add({ ...DB, name: "cache" });
            const program = deleteW1({ ...MOVE, selector: "app=db" });
            const refusal = await scene.tryUp(program);
            assert.doesNotMatch(refusal, /data-db-0/);
            await scene.up(program, advisedOverride(refusal));
            assertMoved(scene, db);
        },
    },
    {
        title: "finishes an inherited move after a kill",
        start,
        async play(scene) {
            const db = scene.apps.add(DB);
            scene.once(Object.values(MOVE_STEPS).at(-1) ?? assert.fail(), scene.kill);
            await scene.tryUp(deleteW1(MOVE));
            assert.deepEqual(scene.erased, []);
            await scene.up(deleteW1(MOVE));
            assertMoved(scene, db);
        },
    },
    {
        title: "moves the volume of a deleted pool in a replacement",
        start: components,
        async play(scene) {
            const db = scene.apps.add(DB);
            await scene.up({ pools: { green: "w4", other: "w2" }, all: withRules(MOVE) });
            assertMoved(scene, db);
        },
    },
    {
        title: "inherits no move for a volume that only causes a warning",
        start: components,
        async play(scene) {
            scene.apps.add(DB);
            await scene.up({ pools: { other: "w2" }, all: withRules(MOVE) });
            assert.match(scene.warnings, /the removal strands data/);
        },
    },
    {
        title: "keeps the stored minControllers if the same commit lowers it",
        start: { ...start, cp: "c1 c2 c3", plane: { cluster: { minControllers: 3 } } },
        async play(scene) {
            const shrunk = { cp: "c1 c2", plane: { cluster: { minControllers: 2 } } };
            assert.match(await scene.tryUp(shrunk), /cluster.minControllers \(3\)[^]*the stored limit applies/);
        },
    },
]);
