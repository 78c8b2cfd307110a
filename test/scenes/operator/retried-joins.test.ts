/** Joins that are retried with a changed program. A killed create leaves no record of its inputs in the state. */
import assert from "node:assert/strict";
import { isScript } from "../../world/engine/events";
import { ran, type Scene } from "../../world/engine/scene";
import { isRestart } from "../../world/support/upgrade";
import { describeScenes, type SceneCase } from "./scenes";

const start = { cp: "c1 c2 c3", pools: { pool: "w1" } };
const hooks = { afterAdd: ["echo joined"] };
const FILE = "/etc/example/dropped.conf";
const JOINS = [
    { name: "w2", nodes: { pools: { pool: "w1 w2" } } },
    { name: "c4", nodes: { cp: "c1 c2 c3 c4" } },
];

function casesFor({ name, nodes }: (typeof JOINS)[number]): SceneCase[] {
    const withFlags = (...installFlags: string[]) => ({ ...nodes, per: { [name]: { installFlags, hooks } } });
    const serviceArgs = ({ sim }: Scene): string => String(sim.getHost(name).units.installed?.args);
    const killJoin = async (scene: Scene, ...installFlags: string[]): Promise<void> => {
        scene.once(ran("echo joined"), scene.kill);
        await scene.tryUp(withFlags(...installFlags));
        await scene.wait();
    };
    return [
        {
            title: `of ${name} removes a flag that the program has dropped since the kill`,
            start,
            async play(scene) {
                await killJoin(scene, "--debug");
                assert.match(serviceArgs(scene), /--debug/);
                await scene.up(withFlags());
                assert.doesNotMatch(serviceArgs(scene), /--debug/);
            },
        },
        {
            title: `of ${name} undoes the flags of a killed retry, and restarts k0s only for changed settings`,
            start,
            async play(scene) {
                await killJoin(scene);
                await killJoin(scene, "--debug");
                assert.match(serviceArgs(scene), /--debug/);
                await killJoin(scene);
                assert.doesNotMatch(serviceArgs(scene), /--debug/);
                await scene.up(withFlags());
                assert.equal(scene.sim.events.filter(isRestart).length, 2);
            },
        },
        {
            title: `of ${name} restarts k0s if an earlier retry has only rewritten the service`,
            start,
            async play(scene) {
                const { failingScripts, units } = scene.sim.getHost(name);
                await killJoin(scene, "--debug");
                const { daemon } = units;
                const isRewritten = (): boolean => !serviceArgs(scene).includes("--debug");
                scene.once(isRewritten, () => {
                    // A restart that has already been sent must not complete.
                    failingScripts.set("service", "interrupted");
                    scene.kill();
                });
                await scene.tryUp(withFlags());
                await scene.wait();
                failingScripts.clear();
                assert.doesNotMatch(serviceArgs(scene), /--debug/);
                assert.ok(units.daemon === daemon, "k0s was restarted before the kill");
                await scene.up(withFlags());
                assert.ok(units.daemon !== daemon, "k0s still runs with the dropped flag");
            },
        },
        ...["failed", "killed"].map((ending): SceneCase => ({
            title: `of ${name} deletes a file that the program has dropped since the ${ending} join`,
            start,
            async play(scene) {
                const { files, failingScripts } = scene.sim.getHost(name);
                failingScripts.set("install-service", "the disk is full");
                if (ending === "killed") scene.once(isScript("install-service"), scene.kill);
                await scene.tryUp({ ...nodes, per: { [name]: { files: { [FILE]: { content: "old" } } } } });
                assert.equal(files.text(FILE), "old");
                failingScripts.clear();
                await scene.wait();
                await scene.up(nodes);
                assert.equal(files.exists(FILE), false);
            },
        })),
    ];
}

describeScenes("a retried join", __filename, JOINS.flatMap(casesFor));
