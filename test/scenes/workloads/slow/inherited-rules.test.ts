import assert from "node:assert/strict";
import type { DrainRule } from "pulumi-mke";
import { parse } from "yaml";
import { advisedOverride, describeScenes } from "../../../world/engine/describe-scenes";
import { resetK0s } from "../../../world/engine/manual-changes";
import { MOVE_STEPS } from "../../../world/engine/move-steps";
import type { Scene, SceneStart } from "../../../world/engine/scene";
import { registerProgram, type SceneProgram } from "../../../world/engine/scene-program";
import type { App, AppOptions } from "../../../world/sim";

const start: SceneStart = { plain: true, cp: "c1", role: "controller", pools: { pool: "w1 w2 w3" } };
const components: SceneStart = { ...start, plain: false, pools: { pool: "w1", other: "w2" } };
const DB: AppOptions = { name: "db", kind: "StatefulSet", on: ["w1"], volume: "local" };
const MOVE: DrainRule = { volumes: "move" };
const SAME_COMMIT = /add to `drain.rules` of every worker that remains in the program:\n +(\{.*\})/;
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

/** Runs a program that declares the workers of `late` after an `await`. Returns the errors. */
async function runWithLate(
    scene: Scene,
    command: "preview" | "up",
    early: Partial<SceneProgram>,
    late: Partial<SceneProgram>,
): Promise<string> {
    const { sim, stack } = scene;
    const phase = command === "up" ? "update" : "preview";
    const cluster = { controllers: [sim.getHost("c1").address] };
    const first = await registerProgram(sim, stack, { ...start, plane: { role: "controller" }, ...early }, phase);
    const second = await registerProgram(sim, stack, { ...start, cp: "", plane: { cluster }, ...late }, phase);
    const dependencies = new Map([...second.program.keys()].map((name) => [name, [...first.program.keys()]]));
    const program = new Map([...first.program, ...second.program]);
    return scene.runCommand((options) => stack[command](program, options), { dependencies });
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
            assert.match(
                await scene.tryUp(deleteW1(MOVE)),
                /revert the change, put this rule .* store that.*\n.*"move"/,
            );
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
        title: "previews a targeted run with the rules of the workers that it selects",
        start,
        async play(scene) {
            const db = scene.apps.add(DB);
            const onlyW2 = { ...WITHOUT_W1, per: { w2: withRules(MOVE) } };
            assert.match(await scene.preview(onlyW2, { targets: ["c1", "w1", "w2", "w3"] }), SAME_COMMIT);
            for (const options of [{ targets: ["c1", "w1", "w2"] }, { excludes: ["w3"] }]) {
                assert.equal(await scene.preview(onlyW2, options), "");
                assert.match(scene.warnings, /data-db-0 would be moved/);
            }
            await scene.up(onlyW2, { excludes: ["w3"] });
            assertMoved(scene, db);
        },
    },
    {
        title: "fails the preview if a worker that is declared after an await lacks the rule",
        start,
        async play(scene) {
            const late = { pools: { pool: "w3" } };
            assert.equal(await runWithLate(scene, "up", { pools: { pool: "w1 w2" } }, late), "");
            scene.apps.add(DB);
            const early = { ...deleteW1(MOVE), pools: { pool: "w2" } };
            assert.match(await runWithLate(scene, "preview", early, late), SAME_COMMIT);
            assert.equal(await runWithLate(scene, "preview", early, { ...deleteW1(MOVE), ...late }), "");
        },
    },
    {
        title: "follows the rules of the remaining workers if all of them are declared after an await",
        start,
        async play(scene) {
            assert.equal(await runWithLate(scene, "up", { pools: { pool: "w1" } }, WITHOUT_W1), "");
            const db = scene.apps.add(DB);
            assert.match(await runWithLate(scene, "preview", { pools: {} }, WITHOUT_W1), SAME_COMMIT);
            assert.equal(await runWithLate(scene, "preview", { pools: {} }, deleteW1(MOVE)), "");
            assert.match(scene.warnings, /unless the remaining nodes have a "move" rule.*\s+.*data-db-0/);
            assert.equal(await runWithLate(scene, "up", { pools: {} }, deleteW1(MOVE)), "");
            assertMoved(scene, db);
        },
    },
    {
        title: "advises an earlier run if a stored rule keeps the volume's pod on the node",
        start: { ...start, all: withRules({ selector: "app=db", pods: "skip" }) },
        async play(scene) {
            const db = scene.apps.add(DB);
            const refusal = await scene.preview(deleteW1(MOVE));
            const [, rule] = /To evict that pod, revert the change, put this rule first.*\n +(.*)/.exec(refusal) ?? [];
            await scene.up({ args: { pool: withRules(parse(rule ?? assert.fail(refusal)) as DrainRule) } });
            await scene.up(deleteW1(MOVE));
            assertMoved(scene, db);
        },
    },
    {
        title: "fails the preview if the only target has a taint, unless the run removes that taint",
        start: { ...start, pools: { pool: "w1 w2" } },
        async play(scene) {
            const tainted = { taints: ["gpu=yes:NoSchedule"] };
            await scene.up({ per: { w2: tainted } });
            const db = scene.apps.add(DB);
            const program = { ...deleteW1(MOVE), pools: { pool: "w2" } };
            assert.match(await scene.preview({ ...program, per: { w2: tainted } }), /is blocked.*\s+.*w2 has a taint/);
            assert.equal(await scene.preview({ ...program, pools: { pool: "w2 w4" }, per: { w2: tainted } }), "");
            assert.equal(await scene.preview(program), "");
            await scene.up(program);
            assertMoved(scene, db);
        },
    },
    {
        title: "expects the run to remove the target's taint that a killed run has set",
        start: { ...start, pools: { pool: "w1 w2" } },
        async play(scene) {
            const db = scene.apps.add(DB);
            scene.once(
                ({ detail, values }) => detail.includes("nodes/w2") && String(values?.["body"]).includes("gpu"),
                scene.kill,
            );
            await scene.tryUp({ per: { w2: { taints: ["gpu=yes:NoSchedule"] } } });
            const program = { ...deleteW1(MOVE), pools: { pool: "w2" } };
            assert.equal(await scene.preview(program), "");
            assert.match(scene.warnings, /w2 has a taint/);
            await scene.up(program);
            assertMoved(scene, db);
        },
    },
    {
        title: "fails the preview if the only target is wiped, and advises the refresh that rebuilds it",
        start: { ...start, pools: { pool: "w1 w2" } },
        async play(scene) {
            const db = scene.apps.add(DB);
            resetK0s(scene.sim.getHost("w2"));
            await scene.wait(600);
            const program = { ...deleteW1(MOVE), pools: { pool: "w2" } };
            const advice = /k0s was wiped from w2: run `pulumi up --refresh`/;
            assert.match(await scene.preview(program), advice);
            assert.match(await scene.tryUp(program), advice);
            assert.equal(await scene.preview(program, { refresh: true }), "");
            await scene.up(program, { refresh: true });
            assert.deepEqual([scene.erased, db.serving], [["w2", "w1"], 1]);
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
