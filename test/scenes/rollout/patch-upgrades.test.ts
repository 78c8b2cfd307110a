import assert from "node:assert/strict";
import { describeScenes, type SceneCase } from "../../world/engine/describe-scenes";
import { isCordon, isEviction, isScript } from "../../world/engine/events";
import type { Scene } from "../../world/engine/scene";
import type { SharedInputs } from "../../world/engine/scene-program";
import { fakeK0sBinary, K0S_VERSION, RESOURCES } from "../../world/sim";
import { K0sDaemon } from "../../world/sim/k0s/daemon";
import { isRestart, NEXT_PATCH, runningVersion, upgradeLeftovers, upgradeTo } from "../../world/support/upgrade";

const START = { cp: "c1", pools: { pool: "w1 w2" } };
const DEFAULT_TIMEOUTS = { timeouts: {} };
const UNDRAINED = /Effect: restarted without a drain and upgraded from .* \(drained only if containerd's minor version/;

function versionsOf({ sim }: Scene, ...names: readonly string[]): (string | undefined)[] {
    return names.map((name) => runningVersion(sim.getHost(name)));
}

function applicationPods({ sim }: Scene): string[] {
    const pods = sim.cluster.store.list(RESOURCES.pods).filter(({ metadata }) => metadata.name.startsWith("web"));
    return pods.map(({ metadata }) => `${metadata.uid} ${metadata.deletionTimestamp ?? "runs"}`);
}

/** Applies the fault whenever the host runs the new version. Returns a function that ends it. */
function breakNewVersion({ sim }: Scene, name: string, fault: (daemon: K0sDaemon) => void): () => void {
    let isBroken = true;
    const check = (): void => {
        const { daemon } = sim.getHost(name).units;
        if (!isBroken) return;
        if (daemon instanceof K0sDaemon && daemon.config.version === NEXT_PATCH) fault(daemon);
        sim.world.clock.after(0.5, check);
    };
    check();
    return () => (isBroken = false);
}

const crash = (daemon: K0sDaemon): void => daemon.crashSoon("panic: bad release");

interface DrainCase {
    readonly inputs?: SharedInputs;
    readonly path?: readonly [from: string, to: string];
    readonly containerd?: string;
    readonly effect?: RegExp;
}

function drains(reason: string, { inputs, path, containerd, effect }: DrainCase): SceneCase {
    const [from, to] = path ?? [K0S_VERSION, NEXT_PATCH];
    return {
        title: `announces a drain and drains ${reason}`,
        start: { ...START, k0s: from, all: { ...(inputs?.drain && { drain: inputs.drain }) } },
        async play(scene) {
            const upgrade = upgradeTo(scene.sim, to);
            scene.sim.world.downloads.set(upgrade.k0s.downloadUrl, fakeK0sBinary(to, containerd));
            scene.apps.add({ name: "web", replicas: 1, on: ["w1"] });
            await scene.up({ all: { ...upgrade, ...inputs } });
            assert.match(scene.log.join("\n"), effect ?? /n1.*Effect: drained and upgraded/);
            assert.ok(scene.sim.events.some(isEviction));
        },
    };
}

describeScenes("an upgrade to a patch release", __filename, [
    {
        title: "passes the preview and evicts nothing, although a budget forbids any eviction",
        start: START,
        async play(scene) {
            const web = scene.apps.add({ name: "web", replicas: 1, on: ["w1"], budget: { minAvailable: 1 } });
            const [pods, all] = [applicationPods(scene), upgradeTo(scene.sim, NEXT_PATCH)];
            assert.equal(await scene.preview({ all }), "");
            assert.equal(scene.log.filter((line) => UNDRAINED.test(line)).length, 3);
            assert.doesNotMatch(scene.warnings, /drain of Node/);
            await scene.up({ all }, { env: { PULUMI_MKE_LOG: "debug" } });
            assert.doesNotMatch(scene.log.join("\n"), /workloads …|cordoning|tainting/);
            assert.deepEqual(versionsOf(scene, "c1", "w1", "w2"), [NEXT_PATCH, NEXT_PATCH, NEXT_PATCH]);
            assert.deepEqual(
                [scene.sim.events.filter(isCordon), applicationPods(scene), web.minServing],
                [[], pods, 1],
            );
        },
    },
    {
        title: "evicts nothing in the run after a kill between the swap and the restart",
        start: START,
        async play(scene) {
            const all = upgradeTo(scene.sim, NEXT_PATCH);
            scene.once(
                (event) => event.host === "w1" && isScript("swap-binary")(event),
                () => scene.once((event) => event.host === "w1" && isScript("probe")(event), scene.kill),
            );
            await scene.tryUp({ all });
            assert.deepEqual(versionsOf(scene, "w1"), [K0S_VERSION]);
            await scene.up({ all });
            assert.deepEqual([versionsOf(scene, "w1"), scene.sim.events.filter(isCordon)], [[NEXT_PATCH], []]);
        },
    },
    drains("for a `drain.enabled: true` that the state cannot tell from the default", {
        inputs: { drain: { enabled: true } },
    }),
    drains("for `hooks.beforeStop`", { inputs: { hooks: { beforeStop: ["true"] } } }),
    drains("for `drain.evictTaint`", { inputs: { drain: { evictTaint: "example.com/evict=true:NoSchedule" } } }),
    drains("for a maintenance", { inputs: { maintenance: { id: "1", commands: ["true"], reboot: "never" } } }),
    drains("before 1.35", { path: ["v1.34.3+k0s.0", "v1.34.10+k0s.0"] }),
    drains("if containerd's minor version changes", {
        containerd: "2.4.0",
        effect: /2\.3\.8 to 2\.4\.0 needs a drain/,
    }),
    drains("if the binary does not name its containerd", { containerd: "", effect: UNDRAINED }),
    {
        title: "restores the binary of a worker that crashes, stops the rollout, and resumes it in the next run",
        start: START,
        async play(scene) {
            const all = upgradeTo(scene.sim, NEXT_PATCH);
            const repair = breakNewVersion(scene, "w1", crash);
            const error = await scene.tryUp({ all });
            assert.match(error, /k0s does not stay up.*previous binary was restored, and it runs k0s v1\.36\.3/s);
            assert.deepEqual(versionsOf(scene, "w1", "w2"), [K0S_VERSION, K0S_VERSION]);
            assert.doesNotMatch(scene.log.join("\n"), /old settings/);
            repair();
            await scene.up({ all });
            assert.deepEqual(
                [versionsOf(scene, "w1", "w2"), upgradeLeftovers(scene.sim)],
                [[NEXT_PATCH, NEXT_PATCH], []],
            );
        },
    },
    {
        title: "restores the binary of a worker whose kubelet hangs before its pods are evicted, and advises a drain that works",
        start: { ...START, all: DEFAULT_TIMEOUTS },
        async play(scene) {
            scene.apps.add({ name: "web", replicas: 1, on: ["w1"] });
            const [pods, all] = [applicationPods(scene), upgradeTo(scene.sim, NEXT_PATCH)];
            const repair = breakNewVersion(scene, "w1", (daemon) => daemon.kubelet?.stop());
            const error = await scene.tryUp({ all });
            assert.match(error, /previous binary was restored.*If this one needs longer, set `drain.enabled: true`/s);
            assert.doesNotMatch(error, /raise `timeouts/);
            await scene.wait(400);
            assert.deepEqual(applicationPods(scene), pods);

            scene.once(isRestart, () =>
                scene.sim.world.clock.after(250, () => {
                    repair();
                    scene.sim.getHost("w1").killK0s();
                }),
            );
            await scene.up({ all: { ...all, drain: { enabled: true } } });
            assert.deepEqual(versionsOf(scene, "w1", "w2"), [NEXT_PATCH, NEXT_PATCH]);
        },
    },
    {
        title: "waits for a slow worker that has no pod to lose",
        start: { ...START, all: DEFAULT_TIMEOUTS },
        async play(scene) {
            const repair = breakNewVersion(scene, "w1", (daemon) => daemon.kubelet?.stop());
            scene.once(
                (event) => event.host === "w1" && isRestart(event),
                () =>
                    scene.sim.world.clock.after(220, () => {
                        repair();
                        scene.sim.getHost("w1").killK0s();
                    }),
            );
            await scene.up({ all: upgradeTo(scene.sim, NEXT_PATCH) });
        },
    },
    {
        title: "does not blame new settings if another controller's failure forbids the restart",
        start: { cp: "c1 c2 c3" },
        async play(scene) {
            scene.once(isScript("swap-binary"), () => scene.sim.getHost("c3").powerOff());
            const error = await scene.tryUp({
                all: { ...upgradeTo(scene.sim, NEXT_PATCH), installFlags: ["--debug"] },
            });
            assert.match(error, /k0s was not restarted. Repair the other controllers first/);
            assert.doesNotMatch(error, /correct or revert that edit/);
        },
    },
    ...["c1", "c1 c2 c3"].map((cp): SceneCase => ({
        title: `restores the binary of a controller of ${cp} that crashes, and a revert then restarts nothing`,
        start: { cp },
        async play(scene) {
            const repair = breakNewVersion(scene, "c1", crash);
            const error = await scene.tryUp({ all: upgradeTo(scene.sim, NEXT_PATCH) });
            assert.match(error, /previous binary was restored.*you can revert `k0s.version` instead/s);
            repair();
            await scene.up({ all: upgradeTo(scene.sim, K0S_VERSION) });
            assert.deepEqual(
                [
                    versionsOf(scene, "c1"),
                    scene.sim.events.filter(isRestart).length,
                    scene.sim.getHost("c1").files.list("/usr/local/bin"),
                ],
                [[K0S_VERSION], 2, ["k0s"]],
            );
        },
    })),
    ...["a revert", "a retry"].map((sequel): SceneCase => ({
        title: `restores the binary of the only controller in ${sequel} after a kill during its crash`,
        start: START,
        async play(scene) {
            const all = upgradeTo(scene.sim, NEXT_PATCH);
            const repair = breakNewVersion(scene, "c1", crash);
            scene.once(isRestart, () => scene.once(({ kind }) => kind === "program", scene.kill));
            await scene.tryUp({ all });
            await scene.wait(960);
            if (sequel === "a revert") await scene.up({ all: upgradeTo(scene.sim, K0S_VERSION) });
            else assert.match(await scene.tryUp({ all }), /previous binary was restored/);
            assert.match(scene.warnings, /c1 is rolled back to k0s v1\.36\.3\S+, because \S+ has not come up/);
            assert.deepEqual(versionsOf(scene, "c1", "w1"), [K0S_VERSION, K0S_VERSION]);
            repair();
            await scene.up({ all });
            assert.deepEqual(
                [versionsOf(scene, "c1", "w1"), upgradeLeftovers(scene.sim)],
                [[NEXT_PATCH, NEXT_PATCH], []],
            );
        },
    })),
    {
        title: "leaves the new binary on the only controller if it is merely slow after a kill",
        start: { ...START, all: DEFAULT_TIMEOUTS },
        async play(scene) {
            const all = upgradeTo(scene.sim, NEXT_PATCH);
            const repair = breakNewVersion(scene, "c1", crash);
            scene.once(isRestart, () => scene.once(({ kind }) => kind === "program", scene.kill));
            await scene.tryUp({ all });
            await scene.wait(960);
            scene.sim.world.clock.after(20, () => {
                repair();
                scene.sim.getHost("c1").killK0s();
            });
            await scene.up({ all });
            assert.doesNotMatch(scene.warnings, /rolled back/);
        },
    },
]);
