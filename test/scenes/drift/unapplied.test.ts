/** What the program declares, and no `up` applies, fails the drift job until the advice is followed. */
import assert from "node:assert/strict";
import { describeScenes } from "../../world/engine/describe-scenes";
import type { Scene } from "../../world/engine/scene";
import { K0S_YAML, storedDrift, withSpec } from "../../world/engine/settings";
import { K0S_VERSION } from "../../world/sim";
import { publishRelease } from "../../world/sim/release";

const NEWER = "v1.36.4+k0s.0";
const start = { cp: "c1", role: "controller", pools: { pool: "w1" } } as const;
const HARDENED = {
    ...withSpec({ api: { extraArgs: { "tls-min-version": "VersionTLS13" } } }),
    args: { pool: { taints: ["tier=a:NoSchedule"] } },
};

async function assertJobFails(scene: Scene): Promise<void> {
    assert.match(await scene.refresh({ expectNoChanges: true }), /no changes were expected/);
}

async function assertClean(scene: Scene): Promise<void> {
    assert.deepEqual(storedDrift(scene), []);
    assert.equal(await scene.refresh({ expectNoChanges: true }), "");
}

describeScenes("a declared value that was never applied", __filename, [
    {
        title: "is drift on an adopted node, until it is left out and added again",
        start: { ...start, ...HARDENED },
        async play(scene) {
            await assertJobFails(scene);
            const [setting = "", taint = ""] = storedDrift(scene);
            assert.match(setting, /^c1: not repaired by up: .*tls-min-version\. To apply .* then add them again/);
            assert.match(taint, /^w1: not repaired by up: .*taint tier:NoSchedule\. To apply/);
            await scene.up(HARDENED);
            assert.deepEqual(storedDrift(scene), [setting, taint]);
            await scene.up({ plane: { k0sConfig: {} }, args: {} });
            assert.deepEqual(storedDrift(scene), []);
            await scene.up(HARDENED);
            assert.match(scene.sim.getHost("c1").files.text(K0S_YAML) ?? "", /VersionTLS13/);
            await assertClean(scene);
        },
    },
    ...[
        { way: "it is set back", all: { k0s: { version: K0S_VERSION } } },
        { way: "the nodes are upgraded @long", all: { k0s: { version: NEWER }, upgrade: "in-place" as const } },
    ].map(({ way, all }) => ({
        title: `is drift if it is a \`k0s.version\` that no node runs, until ${way}`,
        start,
        async play(scene: Scene) {
            publishRelease(scene.sim, NEWER);
            await scene.up({ all: { k0s: { version: NEWER }, upgrade: "never" } });
            await assertJobFails(scene);
            const advice = `To upgrade, set \`upgrade: "in-place"\`; otherwise set \`k0s.version\` to ${K0S_VERSION}`;
            const sentence = `not repaired by up: \`k0s.version\` is ${NEWER}, which no node runs. ${advice}`;
            assert.deepEqual(storedDrift(scene), [`c1: ${sentence}`, `w1: ${sentence}`]);
            assert.equal(scene.warnings.split("which no node runs").length, 2);
            await scene.up({ all });
            assert.doesNotMatch(scene.warnings, /not repaired by up/);
            await assertClean(scene);
        },
    })),
    {
        title: "is no drift if it is a `k0s.version` that the controllers run already @long",
        start,
        async play(scene) {
            publishRelease(scene.sim, NEWER);
            await scene.up({ all: { k0s: { version: NEWER } }, args: { pool: { upgrade: "never" } } });
            await assertClean(scene);
        },
    },
]);
