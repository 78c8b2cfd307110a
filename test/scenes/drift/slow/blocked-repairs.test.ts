import assert from "node:assert/strict";
import { describeScenes, type SceneCase } from "../../../world/engine/describe-scenes";
import { createAutopilotPlan, AUTOPILOT_PLANS } from "../../../world/engine/manual-changes";
import type { Scene } from "../../../world/engine/scene";
import { holdersOf, K0S_YAML, storedDrift, withSpec } from "../../../world/engine/settings";
import { installK0sBinary } from "../../../world/sim/model/k0s-binary";
import { NEWER, replaceFile, unitOf } from "../../../world/engine/drift/boot-rows";
import { editConfig } from "../../../world/engine/drift/manual-edits";

const POLICY = "/etc/k0s/audit.yaml";
const POLICY_FIELD = "spec.api.extraArgs.audit-policy-file";
const AUDITED = withSpec({ api: { extraArgs: { "audit-log-maxage": "30", "audit-policy-file": POLICY } } });
const ONE = { plain: true, cp: "c1" } as const;

const EDITS = { "an update": { plane: { restartTriggers: ["1"] } }, "a join": { pools: { pool: "w2" } } };
const UNUSABLE_FILES: Readonly<Record<string, { content?: string; advice: RegExp }>> = {
    [K0S_YAML]: { content: "spec: [", advice: /Correct \/etc\/k0s\/k0s\.yaml on the controller/ },
    "/var/lib/k0s/pki/apiserver-etcd-client.key": { advice: /Check why k0s has not written it/ },
    "/var/lib/k0s/pki/admin.conf": { advice: /k0s writes it when a controller starts/ },
};

/** Each function creates the obstacle on c1, and returns a function that removes it. */
const OBSTACLES: Readonly<Record<string, (scene: Scene) => () => unknown>> = {
    "an invalid containerd drop-in": ({ sim }) =>
        replaceFile(sim.getHost("c1"), "/etc/k0s/containerd.d/old.toml", "version = 2\n"),
    "a missing file that k0s.yaml refers to": ({ sim }) => replaceFile(sim.getHost("c1"), POLICY),
    "an edit of a fixed setting that the program does not declare": ({ sim }) =>
        editConfig(sim.getHost("c1"), "spec.api.port", 7443),
    "a new host name": ({ sim }) => {
        sim.getHost("c1").hostName = "other";
        return () => (sim.getHost("c1").hostName = "c1");
    },
    "an autopilot plan": ({ sim }) => {
        createAutopilotPlan(sim);
        return () => sim.cluster.store.delete(AUTOPILOT_PLANS, "autopilot");
    },
    "k0sctl's lock": ({ sim }) => replaceFile(sim.getHost("c1"), "/run/lock/k0sctl", "3 admin@laptop:4711"),
};

async function applyAuditing(scene: Scene): Promise<void> {
    scene.sim.getHost("c1").files.write(POLICY, "kind: Policy");
    await scene.up(AUDITED);
}

async function refreshAndUp(scene: Scene, program = {}): Promise<string> {
    assert.equal(await scene.refresh(), "");
    assert.equal(await scene.preview(program), "");
    await scene.up(program);
    return storedDrift(scene).join("\n");
}

const obstacleScenes = Object.entries(OBSTACLES).map(([name, create]): SceneCase => ({
    title: `an edited value is only reported beside ${name}, and is restored afterwards`,
    start: ONE,
    async play(scene) {
        await applyAuditing(scene);
        editConfig(scene.sim.getHost("c1"), "spec.api.extraArgs.audit-log-maxage", "1");
        const remove = create(scene);
        assert.match(await refreshAndUp(scene, AUDITED), /not repaired by up: \S+audit-log-maxage in k0s\.yaml/);
        remove();
        assert.equal(await refreshAndUp(scene, AUDITED), "");
    },
}));

describeScenes("drift whose repair would be refused", __filename, [
    ...obstacleScenes,
    {
        title: "an edited path is restored only if the declared file exists",
        start: ONE,
        async play(scene) {
            const c1 = scene.sim.getHost("c1");
            await applyAuditing(scene);
            editConfig(c1, POLICY_FIELD, "/etc/k0s/moved.yaml");
            assert.equal(await refreshAndUp(scene, AUDITED), "");
            editConfig(c1, POLICY_FIELD, "/etc/k0s/moved.yaml");
            c1.files.write("/etc/k0s/moved.yaml", "kind: Policy");
            c1.files.remove(POLICY);
            assert.match(await refreshAndUp(scene, AUDITED), /^c1: not repaired by up: .*audit\.yaml/);
        },
    },
    {
        title: "a disabled service is repaired although the controllers' versions differ",
        start: { plain: true, cp: "c1 c2 c3", pools: { pool: "w1" } },
        async play(scene) {
            const c2 = scene.sim.getHost("c2");
            installK0sBinary(c2.files, NEWER);
            c2.stopService();
            c2.startService();
            await scene.wait(90);
            unitOf(scene.sim.getHost("w1")).enabled = false;
            assert.equal(await refreshAndUp(scene), "");
            assert.ok(unitOf(scene.sim.getHost("w1")).enabled);
        },
    },
    {
        title: "a deleted k0s.yaml is rewritten although the other controllers already have the program's new field",
        start: { plain: true, cp: "c1 c2" },
        async play(scene) {
            await scene.up({ cp: "c1 c2 c3" });
            const c3 = scene.sim.getHost("c3");
            const { daemon } = c3.units;
            const program = { cp: "c1 c2 c3", ...withSpec({ api: { extraArgs: { "audit-log-maxage": "30" } } }) };
            c3.files.remove(K0S_YAML);
            await scene.up(program, { targets: ["c1", "c2"] });
            await scene.up(program);
            assert.deepEqual([holdersOf(scene, "maxage"), storedDrift(scene)], [["c1", "c2", "c3"], []]);
            assert.ok(c3.units.daemon !== daemon, "k0s has loaded the field");
        },
    },
    {
        title: "the only controller reports a k0s.yaml that is not YAML, and not that k0s is down",
        start: ONE,
        async play(scene) {
            replaceFile(scene.sim.getHost("c1"), K0S_YAML, "spec: [");
            await scene.refresh();
            assert.deepEqual(storedDrift(scene), [`c1: the configuration ${K0S_YAML} is not valid`]);
        },
    },
    ...Object.entries(UNUSABLE_FILES).flatMap(([path, { content, advice }]) =>
        Object.entries(EDITS).map(([operation, edit]): SceneCase => ({
            title: `${operation} advises repairing the only controller's ${path}, and works afterwards`,
            start: ONE,
            async play(scene) {
                const undo = replaceFile(scene.sim.getHost("c1"), path, content);
                const errors = await scene.tryUp(edit);
                assert.match(errors, advice);
                assert.doesNotMatch(errors, /other controllers|systemctl start/);
                undo();
                await scene.up(edit);
            },
        })),
    ),
]);
