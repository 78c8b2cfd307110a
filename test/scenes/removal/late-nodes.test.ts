import assert from "node:assert/strict";
import { describeScenes } from "../../world/engine/describe-scenes";
import type { Scene } from "../../world/engine/scene";
import { registerProgram } from "../../world/engine/scene-program";

const START = { plain: true, cp: "c1", role: "controller+worker", pools: { pool: "w1" } } as const;

/** A program that declares the worker w3 only after its other nodes are done. */
async function programWithLateWorker({ sim, stack }: Scene, pool: string) {
    const first = await registerProgram(sim, stack, { ...START, plane: { role: START.role }, pools: { pool } });
    const cluster = { controllers: [sim.getHost("c1").address] };
    const second = await registerProgram(sim, stack, { ...START, cp: "", pools: { pool: "w3" }, plane: { cluster } });
    const dependencies = new Map([["w3", [...first.program.keys()]]]);
    return { program: new Map([...first.program, ...second.program]), dependencies };
}

/** Returns the errors. */
async function upWithLateWorker(scene: Scene, pool: string): Promise<string> {
    const { program, dependencies } = await programWithLateWorker(scene, pool);
    const outcomes = await scene.stack.up(program, { dependencies });
    return outcomes.flatMap(({ error }) => error?.message ?? []).join("\n");
}

describeScenes("a worker that is declared after an await", __filename, [
    {
        title: "is not taken for dropped: while it is dead, it blocks a join until the user gives it up",
        start: START,
        async play(scene) {
            assert.equal(await upWithLateWorker(scene, "w1"), "");
            const host = scene.sim.getHost("w3");
            host.powerOff();
            await scene.wait(600);
            assert.match(await upWithLateWorker(scene, "w1 w2"), /Node w3 is NotReady/);
            // Without the whole late part, w3 is undecided until Pulumi deletes it.
            assert.match(await scene.tryUp({ pools: { pool: "w1 w2" } }), /maxNotReadyWorkers: 1/);
            await scene.up({ pools: { pool: "w1 w2" } }, { env: { PULUMI_MKE_REMOVE_UNREACHABLE: host.address } });
        },
    },
    {
        title: "is named as erased by no later run than the one that moves it there",
        start: { ...START, pools: { pool: "w1 w3" } },
        async play(scene) {
            assert.equal(await upWithLateWorker(scene, "w1"), "");
            const { program, dependencies } = await programWithLateWorker(scene, "w1");
            for (const run of ["second", "third"]) {
                const errors = await scene.runCommand((options) => scene.stack.up(program, options), { dependencies });
                assert.equal(errors, "");
                assert.doesNotMatch(scene.log.join("\n"), /ERASED/, `the ${run} run`);
            }
        },
    },
]);
