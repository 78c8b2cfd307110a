import assert from "node:assert/strict";
import type { Scene } from "../../world/engine/scene";
import { DROP_IN, isRestart } from "../../world/support/upgrade";
import { DAMAGES } from "../../world/engine/harm";
import { describeScenes } from "../../world/engine/describe-scenes";

const POLICY = "/etc/k0s/audit.yaml";
const files = { [POLICY]: { content: "kind: Policy\n" } };
const withArgument = (name: string, value: string) => ({ spec: { api: { extraArgs: { [name]: value } } } });
const k0sConfig = withArgument("audit-policy-file", POLICY);
const NO_ADDRESS = DAMAGES["pods get no address"];

/** As in k0s, containerd restarts some seconds after a drop-in has changed. With the drop-in, it starts no pods. */
function watchDropIns(scene: Scene, name: string): void {
    const host = scene.sim.getHost(name);
    let hasDropIn = false;
    const restart = (): void => {
        host.files.write("/run/k0s/containerd.pid", scene.sim.now.toFixed(0));
        NO_ADDRESS.set(host, hasDropIn);
    };
    restart();
    scene.on(() => {
        if (host.files.exists(DROP_IN) === hasDropIn) return;
        hasDropIn = !hasDropIn;
        scene.sim.world.clock.after(8, restart);
    });
}

describeScenes("an update of files", __filename, [
    {
        title: "keeps a file that k0s.yaml names until the setting is overridden or reverted",
        start: { cp: "c1" },
        async play(scene) {
            const host = scene.sim.getHost("c1");
            await scene.up({ plane: { files, k0sConfig } });
            for (const plane of [{ k0sConfig }, { k0sConfig, restartTriggers: [1] }])
                assert.match(await scene.tryUp({ plane }), /still needs\s+.*audit.yaml[^]*Nothing was changed/);
            assert.ok(host.files.exists(POLICY));
            await scene.up({ plane: { k0sConfig: withArgument("audit-policy-file", "") } });
            assert.ok(!host.files.exists(POLICY));
            await scene.up({ plane: { files, k0sConfig } });
            await scene.up();
            assert.ok(!host.files.exists(POLICY));
            assert.doesNotMatch(host.files.text("/etc/k0s/k0s.yaml") ?? "", /audit/);
        },
    },
    {
        title: "follows references through the new content of a file",
        start: { cp: "c1" },
        async play(scene) {
            const path = "/etc/k0s/admission.yaml";
            const program = (plugins: string, more = {}) => ({
                plane: {
                    k0sConfig: withArgument("admission-control-config-file", path),
                    files: { [path]: { content: `kind: AdmissionConfiguration\nplugins: [${plugins}]\n` }, ...more },
                },
            });
            await scene.up(program(`{ path: ${POLICY} }`, files));
            assert.match(await scene.tryUp(program(`{ path: ${POLICY} }`)), /still needs/);
            await scene.up(program(""));
        },
    },
    {
        title: "keeps a file that a worker's flag names, and deletes it along with the flag",
        start: { cp: "c1", pools: { pool: "w1" } },
        async play(scene) {
            const installFlags = [`--kubelet-extra-args=--image-credential-provider-config=${POLICY}`];
            await scene.up({ args: { pool: { files, installFlags } } });
            assert.match(await scene.tryUp({ args: { pool: { installFlags } } }), /still needs/);
            await scene.up();
            assert.ok(!scene.sim.getHost("w1").files.exists(POLICY));
        },
    },
    {
        title: "reports a missing file in a refresh, and refuses only a restart without it",
        start: { cp: "c1" },
        async play(scene) {
            const host = scene.sim.getHost("c1");
            host.files.write(POLICY, "kind: Policy\n");
            await scene.up({ plane: { k0sConfig } });
            host.files.remove(POLICY);
            await scene.refresh();
            assert.match(scene.warnings, /fail at its next start: .*audit.yaml/);
            await scene.up({ plane: { k0sConfig, labels: { zone: "a" } } });
            assert.match(await scene.tryUp({ plane: { k0sConfig, restartTriggers: [1] } }), /missing files/);
            await scene.up({ plane: { k0sConfig, files, restartTriggers: [1] } });
        },
    },
    {
        title: "stops a bad containerd drop-in at the first worker, also in a retry, and reverts it without restarting k0s",
        start: { cp: "c1", pools: { pool: "w1 w2" } },
        async play(scene) {
            const workers = ["w1", "w2"];
            const harmed = () => workers.filter((name) => scene.sim.getHost(name).files.exists(DROP_IN));
            for (const name of workers) watchDropIns(scene, name);
            const program = { args: { pool: { files: { [DROP_IN]: { content: "version = 3\n" } } } } };
            assert.match(await scene.tryUp(program), NO_ADDRESS.error);
            assert.match(scene.log.join("\n"), /Effect: .*containerd restarts/);
            assert.match(await scene.tryUp(program), NO_ADDRESS.error);
            assert.equal(harmed().length, 1);
            await scene.up();
            assert.deepEqual([harmed(), scene.sim.events.filter(isRestart)], [[], []]);
        },
    },
]);
