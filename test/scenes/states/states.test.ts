// @shards 9
import assert from "node:assert/strict";
import { join } from "node:path";
import type { Deployment } from "@pulumi/pulumi/automation";
import { after, afterEach, before, describe, it } from "mocha";
import type { Simulation } from "../../world/sim";
import { ForkedCases } from "../../world/engine/forked-cases";
import { register } from "../../world/engine/sdk-program";
import { Engine } from "../../world/support/engine";
import { setEnvironment } from "../../world/support/environment";
import { findPulumi } from "../../world/support/find-pulumi";
import { controller, newRun, worker } from "../../world/support/provider";
import { skipWithout } from "../../world/support/prerequisites";
import { installPlugin } from "../e2e/remote-cluster";
import { TIME_LIMIT } from "../e2e/scene";
import { afterRefresh, assertErased, troubledIn } from "./checks";
import { decrypted } from "./decrypt";
import { fit, outputsIn, resourcesIn } from "./fit";
import { allRecorded, machineIdsOf, readRecording, releases } from "./recording";
import {
    declareNodes,
    type Form,
    formsOf,
    pendingDeletesOf,
    programOf,
    resourceOf,
    type StateScenario,
    SCENES,
    startMachines,
} from "./scenes";

describe("a recorded state has no changes for the nodes that are ready", () => {
    // These tests start no machines. The engine's tests below cover the live preview.
    let restoreEnvironment: () => void;
    before(() => {
        restoreEnvironment = setEnvironment({ PULUMI_MKE_PREVIEW: "offline" });
    });
    after(() => restoreEnvironment());

    for (const { release, name } of allRecorded()) {
        it(`${release}, ${name}`, async () => {
            const scene: StateScenario = SCENES[name];
            const state = decrypted(readRecording(release, name).state);
            const updates = troubledIn(scene).map((machine) => `update ${resourceOf(scene, machine)}`);
            for (const form of formsOf(scene)) assert.deepEqual(await preview(state, scene, form), updates, form);
        });
    }
});

/** Calls `check` and `diff` for each node, and returns the changes. */
async function preview(state: Deployment, scene: StateScenario, form: Form): Promise<string[]> {
    const { connection } = outputsIn(state, resourceOf(scene, "c1"));
    const { program } = await register("test", () => declareNodes(scene, connection, form), "mke");
    const stored = resourcesIn(state);
    const changed: string[] = [];
    newRun();
    for (const machine of Object.keys(scene.status)) {
        const name = resourceOf(scene, machine);
        const { id, inputs: olds, outputs } = stored.get(name) ?? assert.fail(`${name} is not in the state`);
        const provider = machine.startsWith("w") ? worker : controller;
        const { inputs, failures } = await provider.check(olds, program.get(name) ?? {});
        assert.deepEqual(failures, []);
        const { changes, replaces } = await provider.diff(id, outputs, inputs);
        if (changes) changed.push(`${replaces.length > 0 ? "replace" : "update"} ${name}`);
    }
    return changed;
}

describe("a recorded state is refreshed, brought to ready and destroyed", function () {
    this.timeout(TIME_LIMIT);
    const cases = new ForkedCases(join(__dirname, "runner.js"));
    after(() => cases.close());

    // On a release commit, the newest states are its own, and the previous release is the one before.
    const recent = releases().slice(-2);
    for (const [index, { release, name, isOutermost }] of allRecorded().entries()) {
        const scene: StateScenario = SCENES[name];
        const isUnfinished = troubledIn(scene).length > 0 || pendingDeletesOf(scene).length > 0;
        if (recent.includes(release)) it(`${release}, ${name}`, () => cases.run(index));
        // The engine's tests below do the same for the others.
        else if (!isOutermost || isUnfinished) it(`${release}, ${name} @long`, () => cases.run(index));
    }
});

describe("the engine previews, refreshes and destroys a recorded state", function () {
    this.timeout(TIME_LIMIT);
    let open: { readonly engine: Engine; readonly sim: Simulation } | undefined;

    before(function () {
        skipWithout(this, "pulumi");
    });
    afterEach(async () => {
        await open?.engine.close();
        await open?.sim.close();
        open = undefined;
    });

    for (const { release, name } of allRecorded().filter(({ isOutermost }) => isOutermost)) {
        const isLong = name === "joined" && release === releases().at(-1) ? "" : " @long";
        it(`${release}, ${name}${isLong}`, async () => {
            const scene: StateScenario = SCENES[name];
            const recording = readRecording(release, name);
            const sim = await startMachines(machineIdsOf(recording));
            const engine = await Engine.start(findPulumi() ?? "", { fastStart: true });
            open = { engine, sim };
            if (scene.components === "plugin") await installPlugin(engine);
            await engine.importState(fit(sim, recording, decrypted(recording.state)));
            for (const stopped of scene.stopped) sim.getHost(stopped).stopService();
            await check(engine, sim, scene, JSON.stringify(recording.state).includes("__departing"));
        });
    }
});

/** `isDropStored` is false for releases up to 0.11.0, which did not store which nodes a run had dropped. */
async function check(engine: Engine, sim: Simulation, scene: StateScenario, isDropStored: boolean): Promise<void> {
    const machines = Object.keys(scene.status);
    const outputs = () => Promise.all(machines.map((machine) => engine.outputsOf(resourceOf(scene, machine))));
    const components = { lists: 2, records: 2, plugin: 3, none: 0 }[scene.components ?? "none"];
    const others = 1 + components + (scene.isBootstrapped === true ? 1 : 0) + (scene.hasJoinToken ? 1 : 0);
    // Pulumi counts a node with drift as an update, even in a refresh that finds nothing new.
    const update = troubledIn(scene).length;
    const changes = { same: others + machines.length - update, ...(update > 0 && { update }) };
    const previewed = { ...changes, ...(scene.droppedWorker !== undefined && { delete: 1 }) };
    const recorded = await outputs();

    for (const form of formsOf(scene))
        assert.deepEqual(await engine.preview(programOf(scene, sim.connectionArgs("c1"), form)), previewed, form);
    const expected = recorded.map((outs) => afterRefresh(scene, outs));
    const drifted = expected.filter(({ status }) => status !== "ready").length;
    const unnoticed = scene.droppedWorker === undefined || isDropStored ? 0 : 1;
    const same = others + machines.length - drifted + unnoticed;
    const changed = drifted + pendingDeletesOf(scene).length - unnoticed;
    assert.deepEqual(await engine.refresh(), { same, ...(changed > 0 && { update: changed }) });
    assert.deepEqual(await outputs(), expected);

    if (scene.components === "lists") {
        await assert.rejects(engine.destroy(), /minControllers|onDestroy/);
        assert.deepEqual(sim.memberNames(), [...scene.controllers]);
        return;
    }
    await engine.destroy();
    if (scene.isCustomized === true) assert.match(engine.output.join(""), /w1 .*afterRemove/);
    assertErased(sim);
}
