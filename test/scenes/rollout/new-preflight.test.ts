/** k0s 1.37 does not start a kubelet on a host without a name server, which 1.36 accepts. */
import assert from "node:assert/strict";
import { MkeControllerNode, MkeWorkerNode } from "pulumi-mke";
import { describeScenes } from "../../world/engine/describe-scenes";
import type { Scene } from "../../world/engine/scene";
import type { SceneProgram, SharedInputs } from "../../world/engine/scene-program";
import { isRestart, runningVersion, upgradeTo } from "../../world/support/upgrade";

const V37 = "v1.37.4+k0s.0";
const RESOLV_CONF = "/etc/resolv.conf";
const NAME_SERVER = "nameserver 192.0.2.53\n";
const IGNORE = "--ignore-pre-flight-checks";
const START = { cp: "c1", pools: { pool: "w1" } };

async function assertRefused(scene: Scene, name: string, changes: Parameters<Scene["tryUp"]>[0]): Promise<string> {
    const host = scene.sim.getHost(name);
    host.files.write(RESOLV_CONF, "");
    const errors = await scene.tryUp(changes);
    assert.ok(errors.includes(`${host.address}: k0s ${V37} would not start on this host`), errors);
    assert.match(errors, /no nameservers configured[^]*k0s was not restarted\. Correct the host/);
    assert.deepEqual(scene.sim.events.filter(isRestart), []);
    return errors;
}

function withDependsOn(inputs: SharedInputs): NonNullable<SceneProgram["declare"]> {
    return (shared, hosts) => {
        const [c1 = "", w1 = ""] = [hosts("cp")["n1"], hosts("pool")["n1"]];
        const cluster = { controllers: [c1] };
        const dependsOn = new MkeControllerNode("c1", { ...shared, cluster, host: c1 });
        return [dependsOn, new MkeWorkerNode("w1", { ...shared, ...inputs, cluster, host: w1 }, { dependsOn })];
    };
}

describeScenes("a host that the new k0s rejects", __filename, [
    {
        title: "refuses the upgrade of components before any restart, until the host is corrected",
        start: START,
        async play(scene) {
            const all = upgradeTo(scene.sim, V37);
            await assertRefused(scene, "w1", { all });
            scene.sim.getHost("w1").files.write(RESOLV_CONF, NAME_SERVER);
            await scene.up({ all });
            assert.equal(runningVersion(scene.sim.getHost("w1")), V37);
        },
    },
    {
        title: "refuses the upgrade before any restart if it is that of a worker that follows its controllers",
        start: { ...START, plain: true },
        async play(scene) {
            const plane = { k0s: upgradeTo(scene.sim, V37).k0s };
            await assertRefused(scene, "w1", { plane });
            scene.sim.getHost("w1").files.write(RESOLV_CONF, NAME_SERVER);
            await scene.up({ plane });
            assert.equal(runningVersion(scene.sim.getHost("w1")), V37);
        },
    },
    {
        title: "refuses the upgrade although Pulumi has not shown its worker, until that worker has opted out",
        start: { ...START, declare: withDependsOn({}) },
        async play(scene) {
            const all = { k0s: upgradeTo(scene.sim, V37).k0s };
            assert.match(await assertRefused(scene, "w1", { all }), /in an `up` that keeps the version/);
            assert.deepEqual(scene.sim.getHost("w1").files.list("/usr/local/bin"), ["k0s"]);
            const declare = withDependsOn({ upgrade: "never" });
            await scene.up({ declare });
            await scene.up({ declare, all });
            assert.equal(runningVersion(scene.sim.getHost("c1")), V37);
        },
    },
    {
        title: "is upgraded once the same run adds --ignore-pre-flight-checks, as advised",
        start: { ...START, plain: true },
        async play(scene) {
            const all = upgradeTo(scene.sim, V37);
            assert.match(await assertRefused(scene, "w1", { all }), /add `--ignore-pre-flight-checks` to its/);
            await scene.up({ all, per: { w1: { installFlags: [IGNORE] } } });
            assert.equal(runningVersion(scene.sim.getHost("w1")), V37);
        },
    },
    {
        title: "refuses the upgrade if the same run removes --ignore-pre-flight-checks from an adopted node",
        start: { cp: "c1", plane: { installFlags: [IGNORE] }, installedWith: { c1: [`${IGNORE}=true`] } },
        async play(scene) {
            await assertRefused(scene, "c1", { all: upgradeTo(scene.sim, V37), plane: { installFlags: [] } });
        },
    },
    {
        title: "is upgraded if `files` corrects the file in the same run, but not if it only lists that file",
        start: { cp: "c1" },
        async play(scene) {
            const withFile = (content: string): SharedInputs => ({ files: { [RESOLV_CONF]: { content } } });
            const all = upgradeTo(scene.sim, V37);
            await scene.up({ plane: withFile("") });
            await assertRefused(scene, "c1", { all, plane: withFile("") });
            await scene.up({ all, plane: withFile(NAME_SERVER) });
            assert.equal(runningVersion(scene.sim.getHost("c1")), V37);
        },
    },
]);
