/** Child process of `states.test.ts`: checks a recorded state without the engine. */
import assert from "node:assert/strict";
import type { Deployment } from "@pulumi/pulumi/automation";
import { RESOURCES, type Simulation } from "../../world/sim";
import { serveCases } from "../../world/engine/forked-cases";
import { register } from "../../world/engine/sdk-program";
import { type Outcome, Stack } from "../../world/engine/stack";
import {
    afterRefresh,
    assertErased,
    assertManifestsDropped,
    assertRunning,
    troubledIn,
    UNLOADED_DRIFT,
} from "./checks";
import { decrypted } from "./decrypt";
import { fit, nameOf, resourcesIn } from "./fit";
import { allRecorded, machineIdsOf, readRecording } from "./recording";
import {
    ANNOTATION,
    declareNodes,
    pendingDeletesOf,
    resourceOf,
    type StateScenario,
    SCENES,
    startMachines,
} from "./scenes";

serveCases(async (index) => {
    const { release, name } = allRecorded()[index] ?? assert.fail(`there is no state ${index}`);
    const recording = readRecording(release, name);
    const sim = await startMachines(machineIdsOf(recording), 1);
    try {
        const stack = new Stack("test", await sim.addBastion(), []);
        load(stack, fit(sim, recording, decrypted(recording.state)));
        await check(sim, stack, SCENES[name]);
    } finally {
        await sim.close();
    }
});

function load(stack: Stack, state: Deployment): void {
    for (const isReplaced of [false, true]) {
        for (const [name, { id, inputs, outputs, dependencies = [], initErrors }] of resourcesIn(state, isReplaced)) {
            const kept = {
                id,
                inputs,
                outs: outputs,
                dependsOn: dependencies.map(nameOf),
                isUnfinished: initErrors !== undefined,
            };
            if (isReplaced) stack.replaced.set(kept, name);
            else stack.state.set(name, kept);
        }
    }
}

async function check(sim: Simulation, stack: Stack, scene: StateScenario): Promise<void> {
    const up = async (declared = scene): Promise<string[]> => {
        const declare = () => declareNodes(declared, sim.connectionArgs("c1"));
        const { program, dependencies } = await register(stack.name, declare, "mke");
        return summary(await stack.up(program, { dependencies })).sort();
    };
    const outputs = () => [...stack.state].map(([name, { outs }]) => [name, outs] as const);
    const statuses = () =>
        Object.keys(scene.status).map((one) => stack.state.get(resourceOf(scene, one))?.outs["status"]);
    for (const stopped of scene.stopped) sim.getHost(stopped).stopService();
    const [stored, troubled] = [new Map(stack.state), troubledIn(scene)];
    assert.deepEqual(statuses(), Object.values(scene.status));

    // Releases up to 0.11.0 did not store which nodes a run had dropped.
    const isDropStored = [...stored.values()].some(({ inputs }) => "__departing" in inputs);
    const expected = outputs().map(([name, outs]) => [name, afterRefresh(scene, outs, isDropStored)]);
    assert.deepEqual(errorsOf(await stack.refresh()), []);
    assert.deepEqual(outputs(), expected, "a refresh finds what was recorded");

    for (const [name, kept] of stored) stack.state.set(name, kept);
    const deletes = pendingDeletesOf(scene).map((name) => `delete ${name}`);
    assert.deepEqual(
        await up(),
        [...deletes, ...troubled.map((machine) => `update ${resourceOf(scene, machine)}`)].sort(),
    );
    assert.deepEqual(new Set(statuses()), new Set(["ready"]));
    assertRunning(sim, scene);

    if (scene.hasManifests === true) {
        const updates = scene.controllers.map((machine) => `update ${resourceOf(scene, machine)}`);
        assert.deepEqual(await up({ ...scene, hasManifests: false }), updates);
        assertManifestsDropped(sim, scene);
    }

    if (scene.hasAnnotation === true) {
        const nodes = () => scene.controllers.map((machine) => sim.cluster.store.get(RESOURCES.nodes, machine));
        const values = () => nodes().map((node) => node?.metadata.annotations?.[ANNOTATION.key]);
        assert.deepEqual(new Set(values()), new Set([ANNOTATION.declared]));
        await up({ ...scene, hasAnnotation: false });
        assert.deepEqual(values(), [ANNOTATION.former, undefined, undefined]);
    }

    if (scene.hasUnloadedSetting) {
        const driftOfWorker = () => stack.state.get("worker-w1")?.outs["drift"];
        assert.deepEqual(errorsOf(await stack.refresh()), []);
        assert.deepEqual([await up(), driftOfWorker()], [[], [UNLOADED_DRIFT]], "`up` leaves that drift alone");
        assert.deepEqual(await up({ ...scene, restartTriggers: ["1"] }), ["update worker-w1"]);
        assert.deepEqual(errorsOf(await stack.refresh()), []);
        assert.deepEqual(driftOfWorker(), [], "the advice ends it");
    }

    const errors = errorsOf(await stack.up(new Map()));
    if (scene.components === "lists") {
        assert.match(errors.join(), /minControllers|onDestroy/);
        assert.deepEqual(sim.memberNames(), [...scene.controllers]);
    } else {
        assert.deepEqual(errors, []);
        assertErased(sim);
    }
}

function summary(outcomes: readonly Outcome[]): string[] {
    return outcomes.map(({ method, node, error }) => `${method} ${node}${error ? `: ${error.message}` : ""}`);
}

function errorsOf(outcomes: readonly Outcome[]): string[] {
    return summary(outcomes.filter(({ error }) => error !== undefined));
}
