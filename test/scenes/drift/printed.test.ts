import assert from "node:assert/strict";
import { describeScenes, overrideInDrift } from "../../world/engine/describe-scenes";
import type { Scene } from "../../world/engine/scene";
import { storedDrift } from "../../world/engine/settings";
import { installK0sBinary } from "../../world/sim/model/k0s-binary";
import { runningVersion } from "../../world/support/upgrade";
import { addUnmanagedController } from "../../world/engine/drift/manual-edits";

const START = { plain: true, cp: "c1 c2 c3", pools: { pool: "w1" } } as const;
const JOB = { previewOnly: true, expectNoChanges: true } as const;
const LABELLED = { all: { labels: { tier: "a" } } };
const GHOST = /warning: not repaired by up: etcd member c4 .* is dead[^]* tolerates 0 more/;
const BINARY = /^c2: warning: not repaired by up: the k0s binary \S+ is v1\.36\.4/;

function assertPrintedOnce({ log }: Scene, ...patterns: RegExp[]): void {
    for (const pattern of patterns)
        assert.equal(log.filter((line) => pattern.test(line)).length, 1, `${pattern.source} in:\n${log.join("\n")}`);
}

describeScenes("the drift that a command prints", __filename, [
    {
        title: "a ghost and a staged binary are printed once by each command, cause no update, and outlast one",
        start: START,
        async play(scene) {
            (await addUnmanagedController(scene)).powerOff();
            installK0sBinary(scene.sim.getHost("c2").files, "v1.36.4+k0s.0");
            await scene.wait(400);
            await scene.up({}, { refresh: true, expectNoChanges: true });
            assertPrintedOnce(scene, GHOST, BINARY);
            const drift = storedDrift(scene);
            await scene.up(LABELLED);
            assertPrintedOnce(scene, GHOST, BINARY);
            assert.deepEqual(storedDrift(scene), drift);
        },
    },
    {
        title: "a quiet refresh that stores nothing prints all drift and fails, and its advice removes the ghost",
        start: START,
        async play(scene) {
            (await addUnmanagedController(scene)).powerOff();
            (scene.sim.getHost("w1").units.installed ?? assert.fail()).enabled = false;
            await scene.wait(400);
            assert.match(await scene.refresh({ ...JOB, env: { PULUMI_MKE_LOG: "quiet" } }), /no changes were expected/);
            assertPrintedOnce(scene, GHOST, /pulumi up --refresh`/, /^w1: drift: k0sworker is not enabled/);
            await scene.up({}, { ...overrideInDrift(scene.warnings), refresh: true });
            assert.deepEqual([await scene.refresh(JOB), scene.sim.members().length], ["", 3]);
        },
    },
    {
        title: "a closed API port is blamed on its controller, also on the first, until a refresh finds it open",
        start: START,
        async play(scene) {
            const c1 = scene.sim.getHost("c1");
            c1.addFirewallRule({ port: 6443 });
            assert.equal(await scene.refresh({ expectNoChanges: true }), "pulumi: no changes were expected: c1");
            assertPrintedOnce(scene, /^c1: warning: not repaired by up: the API server of c1 /);
            await scene.up(LABELLED);
            assert.match(storedDrift(scene).join(), /^c1: not repaired by up: the API server of c1 /);
            c1.clearFirewall();
            assert.deepEqual([await scene.refresh({ expectNoChanges: true }), storedDrift(scene)], ["", []]);
        },
    },
    {
        title: "the warning of drift that an administrator has repaired names the command that ends it",
        start: START,
        async play(scene) {
            const c2 = scene.sim.getHost("c2");
            installK0sBinary(c2.files, "v1.36.4+k0s.0");
            await scene.up({}, { refresh: true });
            assert.doesNotMatch(scene.warnings, /ends this warning/);
            installK0sBinary(c2.files, runningVersion(c2) ?? assert.fail());
            await scene.up();
            assertPrintedOnce(
                scene,
                /^c2: warning: not repaired by up: .*\n.* `pulumi up --refresh` ends this warning/,
            );
            await scene.up({}, { refresh: true });
            await scene.up();
            assert.doesNotMatch(scene.warnings, /not repaired by up/);
        },
    },
    {
        title: "controllers on different versions cause one warning",
        start: START,
        async play(scene) {
            const c2 = scene.sim.getHost("c2");
            installK0sBinary(c2.files, "v1.36.4+k0s.0");
            c2.stopService();
            c2.startService();
            await scene.wait(90);
            assert.equal(await scene.refresh(), "");
            assertPrintedOnce(scene, /although no upgrade is running/);
        },
    },
]);
