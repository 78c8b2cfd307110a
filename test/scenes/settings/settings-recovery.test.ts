// @sampled
import assert from "node:assert/strict";
import { atNth, type Matcher, serviceActionOf } from "../../world/engine/events";
import { leftovers } from "../../world/engine/leftovers";
import { ran, type Scene } from "../../world/engine/scene";
import { clusterFaults, controllersOf, holdersOf, storedDrift, withSpec } from "../../world/engine/settings";
import { RESOURCES } from "../../world/sim";
import { Manifests } from "../../world/sim/k0s/manifests";
import { patchCoreDns } from "../../world/support/k0s-config";
import { describeScenes } from "../../world/engine/describe-scenes";

const DELAY = "sleep 13";
const ONE = { cp: "c1" } as const;
const THREE = {
    cp: "c1 c2 c3",
    role: "controller",
    pools: { pool: "w1" },
    plane: { hooks: { leaveBalancer: [DELAY], afterStart: ["true"] } },
} as const;
const BAD_DNS = withSpec(patchCoreDns("Deployment", "broken"));

const isRestart: Matcher = (event) => serviceActionOf(event) === "restart";

/** The balancer's delays and the restarted hosts, in order. */
function historyOf({ sim }: Scene, name?: string): string {
    return sim.events
        .filter((event) => (isRestart(event) || ran(DELAY)(event)) && (name === undefined || event.host === name))
        .map((event) => (isRestart(event) ? event.host : "delay"))
        .join(" ");
}

/** With c3 as k0s's leader, a setting takes effect only after Pulumi has stored it for c1 and c2. */
function deployUnderC3(scene: Scene): Manifests {
    scene.sim.cluster.leader.holder = controllersOf(scene)[2];
    return new Manifests(scene.sim.cluster);
}

function assertSettled(scene: Scene, abandonedText: string): void {
    const names = controllersOf(scene).map(({ host }) => host.name);
    assert.deepEqual([holdersOf(scene, abandonedText), leftovers(scene.sim, names), storedDrift(scene)], [[], [], []]);
}

describeScenes("one plain up after an unfinished change of settings", __filename, [
    {
        title: "a rollback in an outage skips the balancer's delay, and the revert neither restarts nor watches",
        start: THREE,
        async play(scene) {
            deployUnderC3(scene);
            assert.match(await scene.tryUp(BAD_DNS), /restored on c3, c1, c2, and the cluster works again/);
            assert.equal(await scene.preview(BAD_DNS), "");
            assert.ok(
                scene.outcomes.some(({ node }) => node === "cp-n1"),
                "a retry must update the restored peer",
            );
            const since = scene.sim.now;
            await scene.up();
            assert.equal(historyOf(scene), "delay c1 delay c2 delay c3 c3 c1 c2");
            assert.ok(scene.sim.now - since < 10, "one watch takes at least 10 virtual seconds");
            assertSettled(scene, "broken");
        },
    },
    {
        title: "a revert that brings a killed edit into effect continues, and skips the balancer's delay",
        start: THREE,
        async play(scene) {
            const manifests = deployUnderC3(scene);
            // The revert restarts c3 before c2, which then leads with the edit.
            scene.once((event) => event.host === "c3" && serviceActionOf(event) === "reread", scene.kill);
            await scene.tryUp(BAD_DNS);
            await scene.up();
            assert.deepEqual([clusterFaults(scene, manifests), historyOf(scene, "c2")], [[], "delay c2 c2"]);
            assertSettled(scene, "broken");
        },
    },
    {
        title: "the revert restores a controller that a killed run has broken, although Pulumi updates another one first",
        start: THREE,
        async play(scene) {
            const argument = (name: string) => withSpec({ scheduler: { extraArgs: { [name]: "1" } } });
            scene.on(atNth(2, isRestart, scene.kill));
            await scene.tryUp({ ...argument("v"), per: { c2: argument("no-such-flag").plane } });
            await scene.wait(30);
            await scene.up();
            assertSettled(scene, "extraArgs");
        },
    },
    {
        title: "the only controller's kubelet does not keep the profile of a killed and reverted edit",
        start: ONE,
        async play(scene) {
            new Manifests(scene.sim.cluster);
            scene.once(isRestart, scene.kill);
            await scene.tryUp(withSpec({ workerProfiles: [{ name: "default", values: { maxPods: 200 } }] }));
            await scene.wait(30);
            await scene.up();
            assert.equal(scene.sim.cluster.kubelets.get("c1")?.loadedSpec?.workerProfiles, undefined);
            assertSettled(scene, "maxPods");
        },
    },
    {
        title: "a trial that no update has ended stays open until the cluster works",
        start: ONE,
        async play(scene) {
            const manifests = new Manifests(scene.sim.cluster);
            scene.sim.cluster.store.update(RESOURCES.namespaces, "kube-system", ({ metadata }) => {
                metadata.annotations = { "pulumi-mke/before-settings": '{"tolerated":[],"operationId":"1"}' };
            });
            manifests.isDnsWorking = false;
            await scene.up();
            assert.match(scene.warnings, /since an unfinished change of settings: the cluster's DNS/);
            assert.equal(leftovers(scene.sim, []).length, 1);
            manifests.isDnsWorking = true;
            await scene.up();
            assert.deepEqual([leftovers(scene.sim, ["c1"]), historyOf(scene)], [[], ""]);
        },
    },
]);
