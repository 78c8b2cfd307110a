import assert from "node:assert/strict";
import { describeScenes } from "../../world/engine/describe-scenes";
import type { Scene } from "../../world/engine/scene";
import { pasted } from "../../world/engine/undeclared";

const start = { plain: true, cp: "c1", role: "controller", pools: { pool: "w1" } } as const;
const CONFIG = "/etc/kubernetes/ecr";
const PLUGIN = "/opt/plugins/ecr";
const ARGS = `--image-credential-provider-config=${CONFIG} --image-credential-provider-bin-dir=/opt/plugins`;
const installFlags = [`--kubelet-extra-args=${ARGS}`];
const MISSING = /`installFlags` refers to missing files/;

function install({ sim }: Scene, name: string): void {
    sim.getHost(name).files.write(CONFIG, "the-content", 0o600);
    sim.getHost(name).files.write(PLUGIN, "the-content", 0o755);
}

describeScenes("the files that a flag names", __filename, [
    {
        title: "are in the printed inputs, with their modes but without their content",
        start: {
            ...start,
            installedWith: {
                w1: [`--kubelet-extra-args=${ARGS} --resolv-conf=/run/resolv.conf --log-file=/opt/k.log`],
            },
            beforeAdoption(scene) {
                install(scene, "w1");
                for (const path of ["/run/resolv.conf", "/opt/k.log"]) scene.sim.getHost("w1").files.write(path, "");
            },
        },
        async play(scene) {
            assert.equal(await scene.preview({ pools: { pool: "w1=w3" } }), "");
            const advice = scene.warnings;
            assert.match(advice, /copy each file from the host/);
            assert.ok(
                advice.includes(
                    `files: { "${CONFIG}": { source: "etc/kubernetes/ecr" }, "${PLUGIN}": { source: "opt/plugins/ecr", mode: "0755" } }`,
                ),
                advice,
            );
            assert.doesNotMatch(advice, /the-content/);
            await scene.up({ pools: { pool: "w1=w3" }, args: { pool: pasted(advice, () => "the-content") } });
            assert.deepEqual([scene.erased, scene.warnings], [["w1"], ""]);
            assert.ok(scene.sim.getHost("w3").files.exists(PLUGIN));
        },
    },
    {
        title: "cause no warning if the flag is declared and the machine image has them",
        start: {
            ...start,
            installedWith: { w1: installFlags },
            args: { pool: { installFlags } },
            beforeAdoption: (scene) => install(scene, "w1"),
        },
        async play(scene) {
            install(scene, "w3");
            assert.equal(await scene.preview({ pools: { pool: "w1=w3" } }), "");
            assert.equal(scene.warnings, "");
            await scene.up({ pools: { pool: "w1=w3" } });
            assert.equal(scene.warnings, "");
        },
    },
    {
        title: "cause a warning in an update that lacks them, unless it writes them",
        start,
        async play(scene) {
            await scene.preview({ args: { pool: { installFlags } } });
            assert.match(scene.warnings, MISSING);
            await scene.up({ args: { pool: { installFlags } } });
            assert.match(scene.warnings, /missing files, .*\s+.*\/etc\/kubernetes\/ecr .*\/opt\/plugins /);
            const files = { [CONFIG]: { content: "a" }, [PLUGIN]: { content: "b" } };
            await scene.up({ args: { pool: { installFlags, files, restartTriggers: ["1"] } } });
            assert.doesNotMatch(scene.warnings, MISSING);
        },
    },
]);
