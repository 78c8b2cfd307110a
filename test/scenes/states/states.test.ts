import assert from "node:assert/strict";
import type { Deployment } from "@pulumi/pulumi/automation";
import { afterEach, describe, it } from "mocha";
import type { Simulation } from "../../world/sim";
import { Engine } from "../../world/support/engine";
import { findPulumi } from "../../world/support/find-pulumi";
import { LIGHT_SDK } from "../../world/support/light-sdk";
import { TIME_LIMIT } from "../e2e/scene";
import { runningVersion, upgradeLeftovers } from "../../world/support/upgrade";
import { fit, outputsIn } from "./fit";
import { isRecorded, memberIds, readRecording, type Recording, releases } from "./recording";
import { CUSTOM, programOf, resourceOf, type Scene, type SceneName, SCENES, startMachines } from "./scenes";

const pulumi = findPulumi();
if (pulumi === undefined) {
    console.log("tests of recorded states: left out, there is no Pulumi CLI on PATH or in ~/.pulumi");
} else {
    const newest = releases().at(-1);
    for (const release of releases()) {
        describe(`the state of release ${release}`, function () {
            this.timeout(TIME_LIMIT);
            let engine: Engine | undefined;
            let sim: Simulation | undefined;

            afterEach(async () => {
                await engine?.close();
                await sim?.close();
                engine = sim = undefined;
            });

            /** As it was recorded, secrets and all. Answers it decrypted. */
            const takeOver = async (recording: Recording): Promise<Deployment> => {
                engine = await Engine.start(pulumi, { preload: [LIGHT_SDK] });
                await engine.takeOver(recording.state);
                return engine.state();
            };

            /** On machines and a cluster as they were, with the login and the identity of today's simulation. */
            const setUp = async (name: SceneName) => {
                const recording = readRecording(release, name);
                const state = await takeOver(recording);
                const ids = Object.entries(recording.machines).map(([host, { machineId }]) => [host, machineId]);
                const started = (sim = await startMachines(Object.fromEntries(ids) as Record<string, string>));
                await engine?.takeOver(fit(started, recording, state));
                for (const stopped of SCENES[name].stopped) started.find(stopped).stopService();
                const login = started.connectionArgs("c1");
                return { sim: started, engine: engine ?? assert.fail(), program: programOf(SCENES[name], login) };
            };

            const sceneNames = (Object.keys(SCENES) as SceneName[]).filter((name) => isRecorded(release, name));
            for (const name of sceneNames) {
                const scene: Scene = SCENES[name];
                const troubled = Object.values(scene.status).filter((status) => status !== "ready").length;
                const components = scene.components === undefined ? 0 : 2;
                const tickets = scene.isBootstrapped === true ? 1 : 0;
                const resources = scene.controllers.length + scene.workers.length + components + tickets;
                const isLong = name === "joined" && release === newest ? "" : " @long";

                it(`is no reason to touch a node that is ready (${name})`, async () => {
                    const state = await takeOver(readRecording(release, name));
                    for (const [resource, status] of Object.entries(scene.status)) {
                        assert.equal(outputsIn(state, resourceOf(scene, resource))["status"], status);
                    }
                    const { connection } = outputsIn(state, resourceOf(scene, "c1"));
                    const update = troubled === 0 ? {} : { update: troubled };
                    for (const form of components === 0 ? (["recorded", "short"] as const) : (["recorded"] as const)) {
                        const changes = await engine?.preview(programOf(scene, connection, form));
                        assert.deepEqual(changes, { same: 1 + resources - troubled, ...update }, form);
                    }
                });

                it(`can be refreshed, which finds what was there, and destroyed as its inputs allow (${name})${isLong}`, async () => {
                    const { sim, engine } = await setUp(name);
                    const found = () =>
                        Promise.all(Object.keys(scene.status).map((each) => engine.outputsOf(resourceOf(scene, each))));
                    const before = await found();
                    // Pulumi counts a node with drift as an update, also where nothing new was found.
                    const update = troubled === 0 ? {} : { update: troubled };
                    assert.deepEqual(await engine.refresh(), { same: 1 + resources - troubled, ...update });
                    assert.deepEqual(await found(), before);
                    if (troubled === 0) {
                        // A cluster that is said in fewer words stays in the state as it is until a node is updated.
                        const short = programOf(scene, sim.connectionArgs("c1"), "short");
                        assert.deepEqual((await engine.up(short)).changes, { same: 1 + resources });
                        assert.deepEqual(await found(), before);
                    }
                    if (scene.components === "lists") {
                        await assert.rejects(engine.destroy(), /minControllers|onDestroy/);
                        assert.deepEqual(sim.memberNames(), [...scene.controllers]);
                        return;
                    }
                    await engine.destroy();
                    if (scene.isCustomized === true) assert.match(engine.output.join(""), /w1: .*afterRemove/);
                    for (const host of sim.hosts) {
                        assert.equal(host.units.installed, undefined, `${host.name} still runs k0s`);
                        for (const path of [
                            "/etc/pulumi-mke",
                            "/etc/k0s",
                            "/var/lib/k0s",
                            ...Object.keys(CUSTOM.files),
                        ]) {
                            assert.ok(!host.files.exists(path), `${path} is left on ${host.name}`);
                        }
                    }
                });

                if (troubled === 0) continue;
                it(`is brought to ready by the next up (${name}) @long`, async () => {
                    const { sim, engine, program } = await setUp(name);
                    assert.equal((await engine.up(program)).changes["update"], troubled);
                    for (const resource of Object.keys(scene.status)) {
                        assert.equal((await engine.outputsOf(resourceOf(scene, resource)))["status"], "ready");
                        assert.equal(sim.find(resource).units.installed?.active, "active");
                    }
                    assert.deepEqual(Object.keys(memberIds(sim)).sort(), [...scene.controllers]);
                    if (scene.upgradesTo !== undefined) {
                        assert.deepEqual(new Set(sim.hosts.map(runningVersion)), new Set([scene.upgradesTo]));
                        assert.deepEqual(upgradeLeftovers(sim), []);
                    }
                    sim.assertInvariants();
                });
            }
        });
    }
}
