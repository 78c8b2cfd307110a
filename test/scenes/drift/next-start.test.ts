// @sampled
import assert from "node:assert/strict";
import { parseK0sYaml } from "../../../provider/adapters/k0s/yaml";
import { objectAt } from "../../../provider/model/raw-object";
import { serviceActionOf } from "../../world/engine/events";
import { ran, type Scene } from "../../world/engine/scene";
import type { SharedInputs } from "../../world/engine/scene-program";
import { withSpec } from "../../world/engine/settings";
import { K0S_VERSION } from "../../world/sim/cluster-setup";
import { fakeK0sBinary, K0S_PATH, versionOfBinary } from "../../world/sim/model/k0s-binary";
import { describeScenes, type SceneCase } from "../../world/engine/describe-scenes";
import { CONFIG_PATH, NEWER, replaceFile, unitOf } from "../../world/engine/drift/boot-rows";
import { editUnit } from "../../world/engine/drift/manual-edits";

const START = { cp: "c1 c2 c3", pools: { pool: "w1" } };
const WITHOUT_C3 = { ...START, cp: "c1 c2" };
const OTHER_VERSION =
    /k0s would not come back as it was:\s+the k0s binary \S+ is v1\.36\.4\S+, but the node's version is v1\.36\.3/;

function stageNewer(scene: Scene, name: string): () => void {
    return replaceFile(scene.sim.getHost(name), K0S_PATH, fakeK0sBinary(NEWER));
}

function driftOf({ stack }: Scene): string {
    return [...stack.state.values()].flatMap(({ outs }) => (outs["drift"] as string[] | undefined) ?? []).join("; ");
}

const RESTARTS: Readonly<Record<string, SharedInputs>> = {
    restartTriggers: { restartTriggers: ["1"] },
    "a new flag": { installFlags: ["--debug=true"] },
    "a reboot": { maintenance: { id: "1", reboot: "always" } },
};

const stagedBinaryScenes = Object.entries(RESTARTS).map(([cause, inputs]): SceneCase => ({
    title: `${cause} does not start a staged binary, and works once the binary is put back`,
    start: START,
    async play(scene) {
        const w1 = scene.sim.getHost("w1");
        const { daemon } = w1.units;
        const undo = stageNewer(scene, "w1");
        assert.match(await scene.tryUp({ args: { pool: inputs } }), OTHER_VERSION);
        assert.ok(w1.units.daemon === daemon && scene.usable.includes("w1"));
        assert.equal(versionOfBinary(w1.files.read(K0S_PATH)), NEWER);
        undo();
        await scene.up({ args: { pool: inputs } });
        assert.ok(w1.units.daemon !== daemon);
    },
}));

describeScenes("a node that would not come back from a reboot", __filename, [
    ...stagedBinaryScenes,
    ...Object.entries({ staged: fakeK0sBinary(NEWER), missing: undefined }).map(([state, content]): SceneCase => ({
        title: `a worker joins with the running version while the controller's binary is ${state}`,
        start: { cp: "c1", pools: { pool: "w1" } },
        remainingDrift: /the k0s binary/,
        async play(scene) {
            replaceFile(scene.sim.getHost("c1"), K0S_PATH, content);
            await scene.up({ pools: { pool: "w1 w2" } });
            assert.equal(scene.sim.getHost("w2").units.daemon?.config.version, K0S_VERSION);
        },
    })),
    {
        title: "a binary that is staged after the checks is not started",
        start: START,
        async play(scene) {
            const { daemon } = scene.sim.getHost("w1").units;
            scene.once(ran("echo stop"), () => void stageNewer(scene, "w1"));
            const pool = { restartTriggers: ["1"], hooks: { beforeStop: ["echo stop"] } };
            assert.match(await scene.tryUp({ args: { pool } }), OTHER_VERSION);
            assert.ok(scene.sim.getHost("w1").units.daemon === daemon);
        },
    },
    {
        title: "a stopped node is not started with a staged binary, but gets a missing one back",
        start: START,
        async play(scene) {
            const w1 = scene.sim.getHost("w1");
            w1.stopService();
            stageNewer(scene, "w1");
            await scene.refresh();
            assert.match(await scene.tryUp(), OTHER_VERSION);
            w1.files.remove(K0S_PATH);
            await scene.up();
            assert.deepEqual([w1.units.daemon?.config.version, driftOf(scene)], [K0S_VERSION, ""]);
        },
    },
    {
        title: "the only controller is not started with a staged binary",
        start: { cp: "c1" },
        async play(scene) {
            scene.sim.getHost("c1").stopService();
            const undo = stageNewer(scene, "c1");
            await scene.refresh();
            assert.match(await scene.tryUp(), OTHER_VERSION);
            undo();
            await scene.up();
        },
    },
    {
        title: "an upgrade uses a staged binary of its version, and never overwrites one of another",
        start: { cp: "c1" },
        async play(scene) {
            const c1 = scene.sim.getHost("c1");
            const plane = { upgrade: "in-place", k0s: { version: NEWER } } as const;
            c1.files.write(`${K0S_PATH}.pulumi-mke-next`, fakeK0sBinary(NEWER), 0o755);
            c1.files.write(K0S_PATH, fakeK0sBinary("v1.36.5+k0s.0"), 0o755);
            assert.match(await scene.tryUp({ plane }), /the k0s binary \S+ is v1\.36\.5/);
            assert.equal(versionOfBinary(c1.files.read(K0S_PATH)), "v1.36.5+k0s.0");
            stageNewer(scene, "c1");
            await scene.up({ plane });
            assert.deepEqual([c1.units.daemon?.config.version, driftOf(scene)], [NEWER, ""]);
        },
    },
    {
        title: "an update that restarts nothing passes, and keeps the drift that it cannot repair",
        start: START,
        async play(scene) {
            stageNewer(scene, "w1");
            await scene.refresh();
            assert.equal(await scene.preview(), "");
            assert.deepEqual(scene.outcomes, []);
            await scene.up({ args: { pool: { labels: { tier: "a" } } } });
            assert.match(driftOf(scene), /^not repaired by up: the k0s binary [^;]+$/);
        },
    },
    {
        title: "an update keeps the drift of a containerd drop-in, until the drop-in is gone",
        start: { cp: "c1", pools: { pool: "w1" } },
        async play(scene) {
            const undo = replaceFile(scene.sim.getHost("w1"), "/etc/k0s/containerd.d/old.toml", "version = 2\n");
            await scene.refresh();
            await scene.up({ args: { pool: { labels: { tier: "a" } } } });
            assert.match(driftOf(scene), /^not repaired by up: k0s would reject the containerd drop-in [^;]+$/);
            undo();
            await scene.up({ args: { pool: { labels: { tier: "b" } } } });
            assert.equal(driftOf(scene), "");
        },
    },
    {
        title: "a resumed join does not start a staged binary, and finishes once the binary is put back",
        start: WITHOUT_C3,
        async play(scene) {
            const c3 = scene.sim.getHost("c3");
            scene.once(() => scene.sim.members().length === 3, scene.kill);
            await scene.tryUp(START);
            await scene.wait(5);
            c3.stopService();
            const undo = stageNewer(scene, "c3");
            assert.match(await scene.tryUp(START), OTHER_VERSION);
            undo();
            await scene.up(START);
            assert.equal(c3.units.daemon?.config.version, K0S_VERSION);
        },
    },
    {
        title: "a rollback of settings does not start a binary that was staged after the restart",
        start: { cp: "c1 c2 c3" },
        async play(scene) {
            const c1 = scene.sim.getHost("c1");
            scene.once(
                (event) => serviceActionOf(event) === "restart",
                () => scene.sim.world.clock.after(5, () => void stageNewer(scene, "c1")),
            );
            const errors = await scene.tryUp(withSpec({ controllerManager: { extraArgs: { "no-such-flag": "1" } } }));
            assert.match(errors, OTHER_VERSION);
            assert.equal(c1.units.daemon?.config.version, K0S_VERSION);
        },
    },
    {
        title: "a repair that fails leaves its drift, and does not fail the run",
        start: START,
        async play(scene) {
            const w1 = scene.sim.getHost("w1");
            unitOf(w1).enabled = false;
            w1.failingScripts.set("service", "Read-only file system");
            await scene.refresh();
            await scene.up();
            assert.match(scene.warnings, /the repair failed/);
            assert.match(driftOf(scene), /^not repaired by up: k0sworker is not enabled/);
        },
    },
    {
        title: "an adopted controller is not restarted with a k0s.yaml that is missing or does not load",
        start: START,
        async play(scene) {
            const c1 = scene.sim.getHost("c1");
            const { daemon } = c1.units;
            for (const content of [undefined, "spec: ["]) {
                replaceFile(c1, CONFIG_PATH, content);
                const errors = await scene.tryUp({ plane: { restartTriggers: ["1"] } });
                assert.match(errors, /would not come back as it was:\s+the configuration/);
                assert.ok(c1.units.daemon === daemon);
            }
        },
    },
    {
        title: "one up restores a joined controller's binary, k0s.yaml and service, keeps a copy, and applies an edit",
        start: WITHOUT_C3,
        async play(scene) {
            await scene.up(START);
            const c3 = scene.sim.getHost("c3");
            const [config, { args, file }] = [c3.files.text(CONFIG_PATH), unitOf(c3)];
            for (const path of [K0S_PATH, file]) c3.files.remove(path);
            replaceFile(c3, CONFIG_PATH, "spec: [");
            await scene.up({ ...START, plane: { installFlags: ["--debug=true"] } });
            assert.deepEqual([c3.files.text(CONFIG_PATH), unitOf(c3).args], [config, [...args, "--debug=true"]]);
            const copy = /its copy is (\S+)/.exec(scene.warnings)?.[1] ?? "";
            assert.deepEqual([c3.files.text(copy), c3.files.mode(copy)], ["spec: [", 0o600]);
        },
    },
    {
        title: "k0s.yaml is not rewritten if the controller would lose a setting of its own",
        start: WITHOUT_C3,
        async play(scene) {
            await scene.up(START);
            const c3 = scene.sim.getHost("c3");
            const config = parseK0sYaml(c3.files.text(CONFIG_PATH) ?? "");
            Object.assign(objectAt(config, "spec", "api"), { extraArgs: { "audit-log-maxage": "s3cret" } });
            replaceFile(c3, CONFIG_PATH, JSON.stringify(config));
            c3.stopService();
            c3.startService();
            await scene.wait(90);
            c3.files.remove(CONFIG_PATH);
            await scene.refresh();
            await scene.up(START);
            assert.match(scene.warnings, /settings of its own.*: spec\.api\.extraArgs\.audit-log-maxage/);
            assert.doesNotMatch(scene.log.join(), /s3cret/);
            assert.deepEqual([c3.files.exists(CONFIG_PATH), driftOf(scene).startsWith("not repaired")], [false, true]);
        },
    },
    {
        title: "a k0s.yaml that no flag names is missing only if the running k0s has loaded it",
        start: { cp: "c1" },
        async play(scene) {
            const c1 = scene.sim.getHost("c1");
            const restart = async (): Promise<void> => {
                c1.stopService();
                c1.startService();
                await scene.wait(90);
            };
            editUnit(c1, (text) => text.replace(/"--config=[^"]*"/, ""));
            await restart();
            c1.files.remove(CONFIG_PATH);
            await scene.refresh();
            await scene.up();
            assert.equal(driftOf(scene), `not repaired by up: the configuration ${CONFIG_PATH} is missing`);
            await restart();
            await scene.refresh();
            assert.equal(driftOf(scene), "");
        },
    },
    {
        title: "a controller whose service file is deleted can be replaced",
        start: START,
        async play(scene) {
            replaceFile(scene.sim.getHost("c2"), unitOf(scene.sim.getHost("c2")).file);
            await scene.up({ cp: "c1 c4 c3" });
            assert.deepEqual(scene.erased, ["c2"]);
        },
    },
    {
        title: "a worker joins while the same run restores the controller's binary and restarts it",
        start: { plain: true, cp: "c1" },
        async play(scene) {
            replaceFile(scene.sim.getHost("c1"), K0S_PATH);
            await scene.up({ pools: { pool: "w1" }, plane: { restartTriggers: ["1"] } });
            assert.deepEqual(scene.usable.sort(), ["c1", "w1"]);
        },
    },
]);
