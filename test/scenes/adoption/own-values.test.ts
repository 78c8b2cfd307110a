import assert from "node:assert/strict";
import { describeScenes } from "../../world/engine/describe-scenes";
import type { Scene } from "../../world/engine/scene";
import { K0S_YAML, storedDrift, withSpec } from "../../world/engine/settings";
import { editConfig } from "../../world/engine/drift/manual-edits";

function forgetNodes({ sim, stack }: Scene): void {
    stack.state.clear();
    for (const host of sim.hosts) host.files.removeTree("/etc/pulumi-mke");
}

const start = { cp: "c1", role: "controller", pools: { pool: "w1" } } as const;
const withFiles = (motd: string) => ({
    args: { pool: { files: { "/etc/motd": { content: motd }, "/etc/issue": { content: "new" } } } },
});

describeScenes("the advice on an adopted node's own values", __filename, [
    ...["writing the program's content on the host", "putting the host's content into the program"].map((way) => ({
        title: `ends the warning of a differing file by ${way}`,
        start,
        async play(scene: Scene) {
            const { files } = scene.sim.getHost("w1");
            forgetNodes(scene);
            files.write("/etc/motd", "own");
            await scene.up(withFiles("new"));
            assert.match(scene.warnings, /write the program's content .*\n.* put the host's content/);
            assert.doesNotMatch(scene.warnings, /add them again/);
            const isApplied = way.startsWith("writing");
            if (isApplied) for (const path of ["/etc/motd", "/etc/issue"]) files.write(path, "new");
            await scene.up(withFiles(isApplied ? "new" : "own"));
            assert.equal(await scene.refresh(), "");
            assert.doesNotMatch(scene.warnings, /keeps its own/);
            assert.deepEqual([storedDrift(scene), files.text("/etc/issue")], [[], "new"]);
        },
    })),
    {
        title: "ends the warning of a setting that cannot change in a running cluster",
        start,
        async play(scene) {
            forgetNodes(scene);
            editConfig(scene.sim.getHost("c1"), "spec.network.podCIDR", "10.244.0.0/16");
            await scene.up(withSpec({ network: { podCIDR: "10.200.0.0/16" } }));
            assert.match(scene.warnings, /spec\.network\.podCIDR cannot change in a running cluster/);
            assert.doesNotMatch(scene.warnings, /add them again/);
            await scene.up();
            assert.match(scene.sim.getHost("c1").files.text(K0S_YAML) ?? "", /10\.244\.0\.0/);
            assert.equal(await scene.refresh(), "");
            assert.doesNotMatch(scene.warnings, /keeps its own/);
        },
    },
]);
