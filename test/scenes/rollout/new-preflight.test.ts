/** k0s 1.37 does not start a kubelet on a host without a name server, which 1.36 accepts. */
import assert from "node:assert/strict";
import { describeScenes } from "../../world/engine/describe-scenes";
import type { Scene } from "../../world/engine/scene";
import type { SharedInputs } from "../../world/engine/scene-program";
import { isRestart, runningVersion, upgradeTo } from "../../world/support/upgrade";

const V37 = "v1.37.4+k0s.0";
const RESOLV_CONF = "/etc/resolv.conf";
const NAME_SERVER = "nameserver 192.0.2.53\n";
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
        title: "is upgraded once the same run adds --ignore-pre-flight-checks, as advised",
        start: { ...START, plain: true },
        async play(scene) {
            const all = upgradeTo(scene.sim, V37);
            assert.match(await assertRefused(scene, "w1", { all }), /add `--ignore-pre-flight-checks` to its/);
            await scene.up({ all, per: { w1: { installFlags: ["--ignore-pre-flight-checks"] } } });
            assert.equal(runningVersion(scene.sim.getHost("w1")), V37);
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
