// @sampled
/** Joins that are retried with a changed program. A killed create leaves no record of its inputs in the state. */
import assert from "node:assert/strict";
import { ENVIRONMENT_PATH } from "../../../provider/adapters/k0s/environment";
import { isScript } from "../../world/engine/events";
import { markerText } from "../../world/engine/queries";
import { ran, type Scene } from "../../world/engine/scene";
import type { SharedInputs } from "../../world/engine/scene-program";
import { isRestart } from "../../world/support/upgrade";
import { describeScenes, type SceneCase } from "../../world/engine/describe-scenes";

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
        {
            title: `of ${name} restarts k0s once for changed \`restartTriggers\`, and not for removed ones`,
            start,
            async play(scene) {
                const restarts: number[] = [];
                for (const restartTriggers of [[1], [{ a: 1, b: 2 }], [{ b: 2, a: 1 }], []]) {
                    scene.once(ran("echo joined"), scene.kill);
                    await scene.tryUp({ ...nodes, per: { [name]: { restartTriggers, hooks } } });
                    restarts.push(countRestarts(scene));
                }
                assert.deepEqual(restarts, [0, 1, 1, 1]);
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

const withC4 = (inputs: SharedInputs = {}) => ({ cp: "c1 c2 c3 c4", per: { c4: { hooks, ...inputs } } });
const withW2 = (inputs: SharedInputs = {}) => ({ pools: { pool: "w1 w2" }, per: { w2: inputs } });
const countRestarts = ({ sim }: Scene): number => sim.events.filter(isRestart).length;

/** By default, the join fails in its last hook. */
async function failJoin(scene: Scene, inputs: SharedInputs, script = "run-command"): Promise<void> {
    const { failingScripts } = scene.sim.getHost("c4");
    failingScripts.set(script, "the disk is full");
    assert.match(await scene.tryUp(withC4(inputs)), /the disk is full/);
    failingScripts.clear();
}

function crashWithDebugFlag(scene: Scene): void {
    const unit = scene.sim.getHost("c4").units.installed ?? assert.fail();
    scene.on(({ detail, host }) => {
        if (host === "c4" && detail === "k0scontroller runs" && unit.flag("debug") === "true")
            scene.sim.world.clock.after(0, () => unit.crash("Error: cannot start"));
    });
}

describeScenes("a retried join", __filename, [
    ...JOINS.flatMap(casesFor),
    {
        title: "that starts over removes an environment that the program has dropped",
        start,
        async play(scene) {
            await failJoin(scene, { environment: { EXAMPLE: "old" } }, "install-service");
            await scene.up(withC4());
            assert.equal(scene.sim.getHost("c4").files.exists(ENVIRONMENT_PATH), false);
        },
    },
    {
        title: "replaces the taints and labels of its Node and its service without a restart",
        start,
        async play(scene) {
            await failJoin(scene, { taints: ["example-old:NoSchedule"], labels: { "example-old": "1" } });
            const inputs = { taints: ["example-new:NoSchedule"], labels: { "example-new": "1" } };
            await failJoin(scene, inputs);
            await scene.up(withC4(inputs));
            const { spec, metadata } = scene.node("c4") ?? assert.fail();
            const keys = [spec?.["taints"], metadata.labels].map((all) => JSON.stringify(all).match(/example-\w+/g));
            assert.deepEqual([keys, countRestarts(scene)], [[["example-new"], ["example-new"]], 0]);
            assert.equal(scene.sim.getHost("c4").units.installed?.flag("labels"), "example-new=1");
        },
    },
    {
        title: "that resets its worker first replaces the taints and labels of the remaining Node",
        start,
        async play(scene) {
            const withKey = (key: string) => ({
                pools: { pool: "w1 w2" },
                per: { w2: { hooks, taints: [`${key}:NoSchedule`], labels: { [key]: "1" } } },
            });
            scene.once(ran("echo joined"), scene.kill);
            await scene.tryUp(withKey("example-old"));
            scene.sim.getHost("w2").stopService();
            await scene.wait();
            await scene.up(withKey("example-new"));
            assert.deepEqual(scene.erased, ["w2"]);
            assert.doesNotMatch(JSON.stringify(scene.node("w2")), /example-old/);
            assert.match(JSON.stringify(scene.node("w2")?.spec), /example-new/);
        },
    },
    {
        title: "deletes a file only together with the flag that names it",
        start,
        async play(scene) {
            const { files } = scene.sim.getHost("c4");
            const installFlags = [`--kubelet-extra-args=--resolv-conf=${FILE}`];
            await failJoin(scene, { installFlags, files: { [FILE]: { content: "old" } } });
            for (const flags of [installFlags, installFlags, [...installFlags, "--debug"]])
                assert.match(await scene.tryUp(withC4({ installFlags: flags })), /files that k0s still needs/);
            assert.equal(files.text(FILE), "old");
            await scene.up(withC4());
            assert.equal(files.exists(FILE), false);
        },
    },
    {
        title: "finishes once a refused flag is reverted",
        start,
        async play(scene) {
            scene.once(ran("echo joined"), scene.kill);
            await scene.tryUp(withC4());
            assert.match(await scene.tryUp(withC4({ installFlags: ["--env=A=b"] })), /--env cannot be changed/);
            await scene.up(withC4());
        },
    },
    {
        title: "of an older release, whose record has no settings, drops a flag after a failed restart",
        start,
        async play(scene) {
            const host = scene.sim.getHost("c4");
            await failJoin(scene, { installFlags: ["--debug"] });
            const marker = JSON.parse(markerText(host)) as { operation: { settings?: unknown } };
            delete marker.operation.settings;
            host.files.write("/etc/pulumi-mke/node.json", JSON.stringify(marker));
            await failJoin(scene, {}, "service");
            await scene.up(withC4());
            assert.equal(countRestarts(scene), 1);
        },
    },
    {
        title: "does not restart k0s for the revert of settings that were rolled back",
        start,
        async play(scene) {
            await failJoin(scene, {});
            crashWithDebugFlag(scene);
            assert.match(await scene.tryUp(withC4({ installFlags: ["--debug"] })), /k0s runs with them/);
            await scene.up(withC4());
            assert.equal(countRestarts(scene), 2);
        },
    },
    {
        title: "rolls a voter back to its flags, environment and files after a retry was killed at the restart",
        start,
        async play(scene) {
            const { files, units } = scene.sim.getHost("c4");
            await failJoin(scene, {
                installFlags: [`--kubelet-extra-args=--resolv-conf=${FILE}`],
                files: { [FILE]: { content: "old" } },
                environment: { EXAMPLE: "old" },
            });
            crashWithDebugFlag(scene);
            const bad = withC4({ installFlags: ["--debug"], environment: { EXAMPLE: "new" } });
            scene.once(isRestart, scene.kill);
            await scene.tryUp(bad);
            await scene.wait();
            assert.equal(units.installed?.flag("debug"), "true");
            assert.match(await scene.tryUp(bad), /k0s runs with them/);
            assert.match(String(units.installed.args), /resolv-conf/);
            assert.deepEqual([files.text(FILE), files.text(ENVIRONMENT_PATH)], ["old", 'EXAMPLE="old"\n']);
            await scene.up(withC4());
            assert.deepEqual([files.exists(FILE), files.exists(ENVIRONMENT_PATH)], [false, false]);
        },
    },
    ...["install-service", "service"].map((script): SceneCase => ({
        title: `that starts over after the script ${script} failed keeps a file that a flag names`,
        start,
        async play(scene) {
            const { files, failingScripts } = scene.sim.getHost("w2");
            const installFlags = [`--kubelet-extra-args=--resolv-conf=${FILE}`];
            failingScripts.set(script, "the disk is full");
            await scene.tryUp(withW2({ installFlags, files: { [FILE]: { content: "old" } } }));
            failingScripts.clear();
            for (let run = 0; run < 2; run += 1)
                assert.match(await scene.tryUp(withW2({ installFlags })), /files that k0s still needs/);
            assert.deepEqual([files.text(FILE), scene.erased], ["old", []]);
            // The hook could create the file.
            await scene.up(withW2({ installFlags, hooks: { beforeAdd: ["echo prepare"] } }));
            assert.match(scene.warnings, /missing files.*\s+.*dropped.conf \(--resolv-conf\)/);
        },
    })),
]);
