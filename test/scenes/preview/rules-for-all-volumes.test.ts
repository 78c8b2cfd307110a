/** Pulumi ends a preview at the first node that fails, so that node's refusal must have the rules of the others too. */
import assert from "node:assert/strict";
import { describeScenes } from "../../world/engine/describe-scenes";
import type { Scene, SceneStart } from "../../world/engine/scene";

const START: SceneStart = { plain: true, cp: "c1", pools: { pool: "w1 w2 w3" } };

/** Puts the application `db-<worker>` on each worker. */
async function addDatabases(scene: Scene): Promise<void> {
    for (const name of ["w1", "w2", "w3"])
        scene.apps.add({ name: `db-${name}`, kind: "StatefulSet", volume: "local", readiness: "probe", on: [name] });
    await scene.wait(30);
}

function printedRules(error: string): { selector: string; volumes: "move" }[] {
    const matches = [...error.matchAll(/selector: "(.*)", volumes: "move"/g)];
    return matches.map(([, selector = ""]) => ({ selector, volumes: "move" }));
}

function movedApplications(error: string): string[] {
    return printedRules(error).map(({ selector }) => selector.replace("app=", ""));
}

describeScenes("the rules that a refusal over a volume prints", __filename, [
    {
        title: "let one edit replace two workers, and omit the worker that stays",
        start: START,
        async play(scene) {
            await addDatabases(scene);
            const edit = { pools: { pool: "w1=w4 w2=w5 w3" } };
            const error = await scene.preview(edit);
            assert.deepEqual(movedApplications(error), ["db-w1", "db-w2"]);
            assert.match(error, /the volumes of w2, which this run may also remove/);
            const program = { ...edit, args: { pool: { drain: { rules: printedRules(error) } } } };
            assert.equal(await scene.preview(program), "");
            await scene.up(program);
            assert.deepEqual(scene.erased.toSorted(), ["w1", "w2"]);
        },
    },
    {
        title: "cover all dropped workers, and omit a worker that has passed with its own rule",
        start: START,
        async play(scene) {
            await addDatabases(scene);
            const error = await scene.preview({ pools: { pool: "w3" } });
            assert.deepEqual(movedApplications(error), ["db-w1", "db-w2"]);
            const args = { pool: { drain: { rules: printedRules(error) } } };
            assert.equal(await scene.preview({ pools: { pool: "w3" }, args }), "");
            const drain = { rules: [{ selector: "app=db-w1", volumes: "move" as const }] };
            const other = { drain: { rules: [{ selector: "app=other", volumes: "move" as const }] } };
            const per = { w4: { drain }, w5: other, w6: other };
            const later = await scene.preview({ pools: { pool: "w1=w4 w2=w5 w3=w6" }, per });
            assert.deepEqual(movedApplications(later), ["db-w2", "db-w3"]);
        },
    },
    {
        title: "cover the workers that Pulumi has not shown, if the addresses do not tell which are replaced",
        start: START,
        async play(scene) {
            await addDatabases(scene);
            const withImage = (image: string) => ({ args: { pool: { triggers: [image] } } });
            await scene.up(withImage("old"));
            const unknownInputs = { w1: ["host"], w2: ["host"], w3: ["host"] };
            const error = await scene.preview(withImage("new"), { unknownInputs });
            assert.deepEqual(movedApplications(error), ["db-w1", "db-w2", "db-w3"]);
        },
    },
]);
