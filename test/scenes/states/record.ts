/** Records the states of this release; see README.md. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { writeManifest } from "../../world/engine/stack-files";
import { K0S_VERSION, RESOURCES, type Simulation } from "../../world/sim";
import { Engine } from "../../world/support/engine";
import { findPulumi } from "../../world/support/find-pulumi";
import { root } from "../../world/support/root";
import { installPlugin } from "../e2e/remote-cluster";
import { storeKeys } from "./decrypt";
import { pruneRecordings } from "./prune";
import { allRecorded, compactRecordings, isRecorded, readRecording, recordingOf, writeRecording } from "./recording";
import {
    ANNOTATION,
    declareComponents,
    pendingDeletesOf,
    programOf,
    resourceOf,
    type StateScenario,
    type SceneName,
    SCENES,
    startCluster,
    startMachines,
} from "./scenes";

async function record(pulumi: string, release: string, name: SceneName): Promise<string> {
    const scene: StateScenario = SCENES[name];
    const sim = await startMachines();
    const engine = await Engine.start(pulumi);
    try {
        await play(scene, sim, engine);
        for (const [resource, status] of Object.entries(scene.status)) {
            const found = (await engine.outputsOf(resourceOf(scene, resource)))["status"];
            if (found !== status) throw new Error(`${name}: ${resource} is ${String(found)}, expected ${status}`);
        }
        return writeRecording(recordingOf(sim, release, name, await engine.encryptedState()));
    } finally {
        await engine.close();
        await sim.close();
    }
}

async function play(scene: StateScenario, sim: Simulation, engine: Engine): Promise<void> {
    if (scene.isBootstrapped !== true) startCluster(sim);
    if (scene.hasManifests === true) writeManifest(sim, "c1", "platform/shop");
    if (scene.hasAnnotation === true) annotateNode(sim, "c1", { [ANNOTATION.key]: ANNOTATION.former });
    if ((scene.upgradesTo ?? scene.maintenance) !== undefined) return playRollout(scene, sim, engine);
    if (scene.hasUnloadedSetting) {
        const { hasUnloadedSetting: _, ...first } = scene;
        await engine.up(programOf(first, sim.connectionArgs("c1")));
    }
    if (scene.components === "plugin") await installPlugin(engine);
    if (pendingDeletesOf(scene).length > 0) {
        const first = scene.droppedWorker === undefined ? scene : { ...scene, workers: [scene.droppedWorker] };
        await engine.up(() =>
            Promise.resolve(void declareComponents(first, sim.connectionArgs("c1"), scene.predecessors)),
        );
    }
    if (scene.application !== undefined) return playRefusal(scene, scene.application, sim, engine);
    for (const name of scene.half) sim.getHost(name).failingScripts.set("install-service", "no space left on device");
    const up = engine.up(programOf(scene, sim.connectionArgs("c1")));
    await (scene.half.length === 0 ? up : up.then(unexpected, () => undefined));
    if (scene.stopped.length === 0) return;
    for (const name of scene.stopped) sim.getHost(name).stopService();
    await engine.refresh();
}

function annotateNode({ cluster, world }: Simulation, name: string, annotations: Record<string, string>): void {
    world.runAtomically(() =>
        cluster.store.update(RESOURCES.nodes, name, ({ metadata }) => {
            metadata.annotations = { ...metadata.annotations, ...annotations };
        }),
    );
}

async function playRefusal(scene: StateScenario, name: string, sim: Simulation, engine: Engine): Promise<void> {
    const predecessor = scene.droppedWorker ?? scene.predecessors?.w1 ?? assert.fail("w1 has no predecessor");
    sim.cluster.apps.add({ name, on: [predecessor, predecessor] });
    sim.getHost("w1").missingImages.add(name);
    await assert.rejects(engine.up(programOf(scene, sim.connectionArgs("c1"))), /ImagePullBackOff/);
}

async function playRollout(scene: StateScenario, sim: Simulation, engine: Engine): Promise<void> {
    const connection = sim.connectionArgs("c1");
    const first = scene.upgradesTo === undefined ? { maintenance: undefined } : { upgradesTo: K0S_VERSION };
    await engine.up(programOf({ ...scene, ...first }, connection));
    const program = programOf(scene, connection);
    if (scene.failsAt !== undefined) {
        sim.getHost("w1").failingScripts.set(scene.failsAt, "input/output error");
        return engine.up(program).then(unexpected, () => undefined);
    }
    if (scene.defersWorkers !== true) {
        await engine.up(program);
        return;
    }
    for (const machines of [scene.workers, scene.controllers]) {
        await engine.up(program, { target: machines.map((name) => `**::${resourceOf(scene, name)}`) });
    }
}

function unexpected(): never {
    throw new Error("the machines that fail did not make `up` fail");
}

async function main(): Promise<void> {
    const pulumi = findPulumi();
    if (pulumi === undefined) throw new Error("there is no Pulumi CLI on PATH or in ~/.pulumi");
    const { version } = JSON.parse(readFileSync(join(root, "package.json"), "utf8")) as { version: string };
    const release = process.argv[2] ?? version;
    for (const name of Object.keys(SCENES) as SceneName[]) {
        const { lastRelease = release }: StateScenario = SCENES[name];
        if (lastRelease === release && !isRecorded(release, name))
            process.stdout.write(`${await record(pulumi, release, name)}\n`);
    }
    pruneRecordings();
    compactRecordings();
    storeKeys(allRecorded().map((recorded) => readRecording(recorded.release, recorded.name).state));
}

main().catch((error: unknown) => {
    process.stderr.write(`${error instanceof Error ? (error.stack ?? error.message) : String(error)}\n`);
    process.exitCode = 1;
});
