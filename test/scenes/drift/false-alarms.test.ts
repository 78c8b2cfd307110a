import assert from "node:assert/strict";
import { stringify } from "yaml";
import { describeScenes } from "../../world/engine/describe-scenes";
import type { Scene } from "../../world/engine/scene";
import { K0S_YAML, storedDrift, withSpec } from "../../world/engine/settings";
import { readConfig } from "../../world/sim/k0s/node-config";
import { editConfig, editFile, editUnit } from "../../world/engine/drift/manual-edits";

const SPEC = { api: { sans: ["api.test"], extraArgs: { "audit-log-maxage": "30", "event-ttl": "90m" } } };

async function assertClean(scene: Scene): Promise<void> {
    assert.equal(await scene.refresh(), "");
    assert.deepEqual(storedDrift(scene), []);
    assert.doesNotMatch(scene.warnings, /keeps its own values/);
}

describeScenes("a refresh raises no false alarm", __filename, [
    {
        title: "after k0s.yaml was reformatted, or its values were normalised",
        start: { plain: true, cp: "c1" },
        async play(scene) {
            const c1 = scene.sim.getHost("c1");
            await scene.up(withSpec(SPEC));
            const config = readConfig(c1, K0S_YAML);
            const sorted = stringify(config, { sortMapEntries: true, indent: 4 });
            for (const text of [
                JSON.stringify(config),
                `---\n# Managed by Ansible\n${sorted}---\n`,
                sorted.replaceAll("\n", "\r\n"),
                sorted.replace('"30"', "30").replace("90m", "1h30m0s"),
            ]) {
                editFile(c1, K0S_YAML, () => text);
                await assertClean(scene);
            }
        },
    },
    {
        title: "on nodes as k0sctl leaves them, whose settings the program declares",
        start: { plain: true, cp: "c1", pools: { pool: "w1" } },
        async play(scene) {
            const [c1, w1] = [scene.sim.getHost("c1"), scene.sim.getHost("w1")];
            scene.stack.state.clear();
            editConfig(c1, "spec.api.extraArgs", SPEC.api.extraArgs);
            editConfig(c1, "spec.api.sans", ["api.test", c1.address, "127.0.0.1"]);
            editFile(c1, K0S_YAML, (text) => `# generated-by-k0sctl 2026-01-01T00:00:00Z\n${text}`);
            w1.files.write("/etc/k0s/k0stoken", "# overwritten by k0sctl after join\n", 0o600);
            for (const host of [c1, w1]) {
                const flags = `--data-dir=/var/lib/k0s --debug=true --kubelet-extra-args=--max-pods=90\\x20--node-ip=${host.address}`;
                host.files.removeTree("/etc/pulumi-mke");
                editUnit(host, (text) => text.replace(/^ExecStart=.*/m, `$& ${flags}`));
                host.stopService();
                host.startService();
                await scene.wait(90);
            }
            const all = { installFlags: ["--debug", "--kubelet-extra-args=--max-pods=90"] };
            await scene.up({ all, ...withSpec(SPEC) });
            await assertClean(scene);
        },
    },
]);
