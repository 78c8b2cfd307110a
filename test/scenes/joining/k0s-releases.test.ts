/** Behaviour that differs from that of the simulation's default version of k0s. */
import assert from "node:assert/strict";
import { describeScenes } from "../../world/engine/describe-scenes";
import type { Scene, SceneStart } from "../../world/engine/scene";
import { STRAY_CRD } from "../../world/sim/k0s/release-files";

const V37 = "v1.37.4+k0s.0";
const KUBELET_DIR = "/var/lib/kubelet";
const STALLED = /its etcd does not serve requests[^]*Failed to check peer URL[^]*10\.93\.0\.11.*port 2380/;

const CUSTOM_KUBELET_DIR: SceneStart = {
    k0s: V37,
    cp: "c1",
    pools: { pool: "w1 w2" },
    args: { pool: { kubeletRootDir: KUBELET_DIR } },
    installedWith: { w1: [`--kubelet-root-dir=${KUBELET_DIR}`], w2: [`--kubelet-root-dir=${KUBELET_DIR}`] },
};

function whenK0sStarts(scene: Scene, name: string, action: () => void): void {
    scene.once(({ host, detail }) => host === name && detail === "k0scontroller runs", action);
}

describeScenes("the releases of k0s", __filename, [
    {
        title: "a worker that has lost k0s 1.37 joins again over the files of its kubelet",
        start: CUSTOM_KUBELET_DIR,
        async play(scene) {
            const { units, files } = scene.sim.getHost("w2");
            assert.ok(files.exists(`${KUBELET_DIR}/pods-api`));
            for (const name of ["dra_health_state", "pod_status_manager_state"])
                files.write(`${KUBELET_DIR}/${name}`, "");
            scene.sim.getHost("w2").stopService();
            units.remove("k0sworker");
            files.removeTree("/var/lib/k0s");
            await scene.wait();
            assert.equal(await scene.refresh(), "");
            await scene.up();
            assert.ok(scene.usable.includes("w2"));
        },
    },
    {
        title: "the removal of a worker with k0s 1.37 preserves no file of its kubelet",
        start: CUSTOM_KUBELET_DIR,
        async play(scene) {
            await scene.up({ pools: { pool: "w1" } });
            assert.deepEqual(scene.erased, ["w2"]);
            assert.doesNotMatch(scene.log.join("\n"), /preserved/);
        },
    },
    {
        title: "a join of k0s 1.37 that reaches no etcd peer names the port, and finishes once the port is open",
        start: { k0s: V37, cp: "c1 c2" },
        async play(scene) {
            const { sim } = scene;
            const peers = [sim.getHost("c1"), sim.getHost("c2")];
            whenK0sStarts(scene, "c3", () => {
                for (const peer of peers) peer.addFirewallRule({ port: 2380, from: sim.getHost("c3").address });
            });
            assert.match(await scene.tryUp({ cp: "c1 c2 c3" }), STALLED);
            for (const peer of peers) peer.clearFirewall();
            await scene.up({ cp: "c1 c2 c3" });
            assert.deepEqual([sim.memberNames(), sim.world.clusters.length], [["c1", "c2", "c3"], 1]);
        },
    },
    {
        title: "a join of k0s 1.37 whose etcd serves only after four minutes succeeds",
        start: { k0s: V37, cp: "c1" },
        async play(scene) {
            const c1 = scene.sim.getHost("c1");
            whenK0sStarts(scene, "c2", () => {
                c1.addFirewallRule({ port: 2380 });
                scene.sim.world.clock.after(240, () => c1.clearFirewall());
            });
            await scene.up({ cp: "c1 c2" });
            assert.deepEqual(scene.sim.memberNames(), ["c1", "c2"]);
        },
    },
    {
        title: "a restart of k0s 1.37 that finds no quorum names the other controller",
        start: { k0s: V37, cp: "c1 c2" },
        async play(scene) {
            const c1 = scene.sim.getHost("c1");
            whenK0sStarts(scene, "c2", () => {
                scene.sim.world.clock.after(0, () => c1.powerOff());
            });
            const changes = { per: { c2: { installFlags: ["--debug"] } } };
            assert.match(await scene.tryUp(changes), /k0s runs on the other controllers \(10\.93\.0\.11\)/);
            c1.powerOn();
            await scene.wait();
            await scene.up(changes);
        },
    },
    {
        title: "a replacement within k0s 1.35 neither copies nor preserves the manifest of the EtcdMember CRD",
        start: { k0s: "v1.35.12+k0s.0", cp: "c1 c2 c3" },
        async play(scene) {
            assert.ok(scene.sim.getHost("c3").files.exists(`/var/lib/k0s/${STRAY_CRD}`));
            let wasCopied = false;
            whenK0sStarts(scene, "c4", () => {
                wasCopied = scene.sim.getHost("c4").files.exists(`/var/lib/k0s/${STRAY_CRD}`);
            });
            await scene.up({ cp: "c1 c2 c4" });
            assert.deepEqual([wasCopied, scene.erased], [false, ["c3"]]);
            assert.doesNotMatch(scene.log.join("\n"), /etcd-crd|preserved/);
        },
    },
]);
