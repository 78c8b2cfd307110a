/** A node that is down for a few seconds is not broken, so it keeps the protection of a healthy one. */
import assert from "node:assert/strict";
import { makeNotReady, restartK0s } from "../../world/engine/brief-faults";
import { describeScenes, type SceneCase } from "../../world/engine/describe-scenes";
import { atNth, isCordon, isScript } from "../../world/engine/events";
import type { Scene } from "../../world/engine/scene";
import { RESOURCES } from "../../world/sim";

const all = { drain: { timeout: 60 } } as const;
const WORKERS = { cp: "c1", role: "controller", pools: { pool: "w1 w2" }, plane: { onDestroy: "reset" }, all } as const;
const CONTROLLERS = { cp: "c1 c2 c3 c4", role: "controller+worker", all } as const;
const SHRUNK = { pools: { pool: "- w2" } };

function addDatabase(scene: Scene, name: string) {
    return scene.apps.add({ name: "db", kind: "StatefulSet", on: [name], volume: "local" });
}

const CONTROLLER_OUTAGES: Record<string, (scene: Scene) => void> = {
    "while k0s restarts": (scene) => restartK0s(scene, "c4"),
    "for longer than `timeouts.ready`": (scene) => makeNotReady(scene, "c4", 20),
    "if etcd stalls after its Node has recovered": (scene) => {
        makeNotReady(scene, "c4", 35);
        scene.sim.world.clock.after(34, () => scene.sim.getHost("c4").hangEtcd());
        scene.sim.world.clock.after(54, () => scene.sim.getHost("c4").hangEtcd(false));
    },
};

const SHRINKS = { w1: [WORKERS, SHRUNK], c4: [CONTROLLERS, { cp: "c1 c2 c3" }] } as const;

const SILENT_K0S: Record<string, (scene: Scene, name: string) => void> = {
    "k0s restarts": (scene, name) => restartK0s(scene, name, 12),
    "`k0s status` never responds": ({ sim }, name) => {
        const daemon = sim.getHost(name).units.daemon ?? assert.fail();
        daemon.isStatusAvailable = false;
    },
};

function keepsVolume(title: string, remove: (scene: Scene) => Promise<string>): SceneCase {
    return {
        title: `keeps its local volume in ${title}`,
        start: WORKERS,
        async play(scene) {
            addDatabase(scene, "w1");
            makeNotReady(scene, "w1", 50);
            assert.match(await remove(scene), /data-db-0.* exists only on Node w1/);
            assert.match(scene.log.join("\n"), /retrying for up to 60 s: Node w1 has only just become NotReady/);
            assert.deepEqual([scene.erased, scene.usable.includes("w1")], [[], true]);
        },
    };
}

describeScenes("a node that is briefly down", __filename, [
    keepsVolume("a shrink", (scene) => scene.tryUp(SHRUNK)),
    keepsVolume("a replacement", (scene) => scene.tryUp({ pools: { pool: "w3 w2" } })),
    keepsVolume("destroy --target", (scene) => scene.destroy({ targets: ["pool-n1"] })),
    {
        title: "keeps its local volume if it turns NotReady between the two plans",
        start: WORKERS,
        async play(scene) {
            addDatabase(scene, "w1");
            scene.once(
                ({ values }) => values?.["body"]?.includes("holderIdentity") === true,
                () => makeNotReady(scene, "w1", 8),
            );
            assert.match(await scene.tryUp(SHRUNK), /exists only on Node w1/);
            assert.match(scene.log.join("\n"), /Node w1 has only just become NotReady/);
            assert.deepEqual(scene.erased, []);
        },
    },
    {
        title: "keeps its local volume if its SSH server is down too",
        start: { ...WORKERS, all: { ...all, onUnreachable: "remove-from-cluster", timeouts: { connect: 5 } } },
        async play(scene) {
            addDatabase(scene, "w1");
            scene.sim.getHost("w1").addFirewallRule({ port: 22 });
            makeNotReady(scene, "w1", 55);
            assert.match(await scene.tryUp(SHRUNK), /exists only on Node w1/);
            scene.sim.getHost("w1").clearFirewall();
            assert.deepEqual(scene.usable, ["w1", "w2"]);
        },
    },
    {
        title: "stops a destroy of all workers before another is erased",
        start: WORKERS,
        async play(scene) {
            addDatabase(scene, "w1");
            makeNotReady(scene, "w1", 8);
            const errors = await scene.destroy({ targets: ["pool-n1", "pool-n2"], parallel: 1 });
            assert.match(errors, /exists only on Node w1/);
            assert.deepEqual(scene.erased, []);
        },
    },
    {
        title: "is drained like a healthy node",
        start: WORKERS,
        async play(scene) {
            const web = scene.apps.add({ name: "web", on: ["w1"], readiness: "probe" });
            makeNotReady(scene, "w1", 20);
            await scene.up(SHRUNK);
            assert.deepEqual([scene.erased, web.nodes, web.serving], [["w1"], ["w2"], 1]);
        },
    },
    {
        title: 'leaves as a broken node after a minute, with a "discard" rule',
        start: { ...WORKERS, all: { drain: { rules: [{ volumes: "discard" }] } } },
        async play(scene) {
            addDatabase(scene, "w1");
            makeNotReady(scene, "w1", 3600);
            await scene.up(SHRUNK);
            assert.equal(scene.log.filter((line) => line.includes("has only just become NotReady")).length, 1);
            assert.match(scene.warnings, /strands data.*\s+.*data-db-0/);
            assert.deepEqual(scene.erased, ["w1"]);
        },
    },
    ...Object.entries(SILENT_K0S).flatMap(([outage, disturb]) =>
        Object.entries(SHRINKS).map(([name, [start, shrunk]]): SceneCase => ({
            title: `is drained before ${name} is erased, if ${outage}`,
            start,
            async play(scene) {
                const web = scene.apps.add({
                    name: "web",
                    on: [name, name],
                    readiness: "probe",
                    tolerates: ["node-role.kubernetes.io/control-plane"],
                    budget: { minAvailable: 1 },
                });
                disturb(scene, name);
                await scene.up(shrunk);
                assert.match(scene.log.join("\n"), /k0s does not respond, but Node .. is Ready/);
                assert.deepEqual([scene.erased, web.minServing], [[name], 1]);
                assert.doesNotMatch(scene.warnings, /without a drain/);
            },
        })),
    ),
    {
        title: "is drained if k0s restarts after a run was killed before its drain",
        start: WORKERS,
        async play(scene) {
            const web = scene.apps.add({ name: "web", on: ["w1", "w1"], budget: { minAvailable: 1 } });
            scene.once(isCordon, scene.kill);
            await scene.tryUp(SHRUNK);
            await scene.wait();
            restartK0s(scene, "w1", 20);
            await scene.up(SHRUNK);
            assert.deepEqual([scene.erased, web.minServing], [["w1"], 1]);
        },
    },
    {
        title: "is erased with a warning about its pods once Kubernetes has noticed that k0s stays down",
        start: WORKERS,
        async play(scene) {
            scene.apps.add({ name: "web", on: ["w1"] });
            scene.sim.getHost("w1").stopService();
            await scene.up(SHRUNK);
            assert.match(scene.warnings, /w1 is erased without a drain, because its kubelet is down\s+.*default\/web-/);
            assert.deepEqual(scene.erased, ["w1"]);
        },
    },
    {
        title: "is not awaited if k0s has been stopped",
        start: WORKERS,
        async play(scene) {
            scene.sim.getHost("w1").stopService();
            await scene.wait(60);
            await scene.up(SHRUNK);
            assert.doesNotMatch(scene.log.join("\n"), /possibly transient/);
            assert.deepEqual(scene.erased, ["w1"]);
        },
    },
    {
        title: "is named in the preview, which does not wait",
        start: WORKERS,
        async play(scene) {
            makeNotReady(scene, "w1", 50);
            await scene.preview(SHRUNK, { env: { PULUMI_MKE_PREVIEW: "live" } });
            assert.match(scene.log.join("\n"), /Node w1 has only just become NotReady.*\s+`up` waits/);
        },
    },
    {
        title: "keeps its local volume while its API server refuses connections",
        start: CONTROLLERS,
        async play(scene) {
            addDatabase(scene, "c4");
            const host = scene.sim.getHost("c4");
            host.rejectedPorts = [6443];
            scene.sim.world.clock.after(20, () => (host.rejectedPorts = []));
            assert.match(await scene.tryUp({ cp: "c1 c2 c3" }), /exists only on Node c4/);
            assert.match(scene.log.join("\n"), /controller c4 is unhealthy, but may recover/);
            assert.deepEqual([scene.erased, scene.sim.memberNames().length], [[], 4]);
        },
    },
    ...Object.entries(CONTROLLER_OUTAGES).map(([title, disturb]): SceneCase => ({
        title: `keeps its local volume as a plain controller, ${title}`,
        start: { ...CONTROLLERS, plain: true, all: { ...all, timeouts: { ready: 5 } } },
        async play(scene) {
            addDatabase(scene, "c4");
            disturb(scene);
            assert.match(await scene.tryUp({ cp: "c1 c2 c3" }), /exists only on Node c4/);
            assert.deepEqual(scene.erased, []);
        },
    })),
    {
        title: "keeps its local volume if k0s is restarted during the wait",
        start: WORKERS,
        async play(scene) {
            addDatabase(scene, "w1");
            makeNotReady(scene, "w1", 20);
            scene.sim.world.clock.after(10, () => restartK0s(scene, "w1"));
            assert.match(await scene.tryUp(SHRUNK), /exists only on Node w1/);
            assert.deepEqual(scene.erased, []);
        },
    },
    {
        title: "keeps its place in the queue of delete-first replacements",
        start: { ...WORKERS, args: { pool: { maxUnavailable: 1, triggers: [0] } } },
        async play(scene) {
            const names = ["w1", "w2"];
            for (const name of names) makeNotReady(scene, name, 20);
            let fewest = names.length;
            const isInService = (name: string) =>
                scene.node(name)?.spec?.["unschedulable"] !== true && scene.node(name);
            scene.on(() => void (fewest = Math.min(fewest, names.filter(isInService).length)));
            await scene.up({ args: { pool: { maxUnavailable: 1, triggers: [1] } } });
            assert.deepEqual([fewest, scene.erased.length], [1, 2]);
        },
    },
    {
        title: "stays beside the abandoned join of a controller, which --exclude keeps",
        start: { ...CONTROLLERS, plain: true },
        async play(scene) {
            scene.once(isScript("token-invalidate"), scene.kill);
            await scene.tryUp({ cp: "c1 c2 c3 c4 c5" });
            await scene.wait();
            // The delete of c4 follows the updates.
            const onOutput = (text: string): void => {
                if (text.startsWith("c3: updated")) makeNotReady(scene, "c4", 20);
            };
            assert.match(await scene.tryUp({ cp: "c1 c2 c3" }, { excludes: ["c2"], onOutput }), /c4: .*c5/);
            assert.deepEqual(scene.erased, []);
        },
    },
    {
        title: "is no longer awaited after Ctrl-C",
        start: WORKERS,
        async play(scene) {
            makeNotReady(scene, "w1", 55);
            scene.sim.world.clock.after(10, scene.cancel);
            assert.match(await scene.tryUp(SHRUNK), /cancelled/);
            assert.deepEqual([scene.erased, scene.usable], [[], ["w2"]]);
        },
    },
    {
        title: "is checked after a reboot like a healthy node",
        start: WORKERS,
        async play(scene) {
            makeNotReady(scene, "w1", 30);
            scene.once(
                ({ detail, host }) => detail === "power off" && host === "w1",
                () => (scene.sim.getHost("w1").dropsPodTraffic = "inbound"),
            );
            const maintenance = { id: "patch", commands: ["echo patch"], reboot: "always" } as const;
            assert.match(await scene.tryUp({ per: { w1: { maintenance } } }), /pod/);
        },
    },
    ...[1, 2, 3, 4].map((count): SceneCase => ({
        title: `is updated if it is the only controller, and comes up just before probe ${count}`,
        start: { plain: true, cp: "c1" },
        async play(scene) {
            const c1 = scene.sim.getHost("c1");
            c1.stopService();
            scene.on(
                atNth(count, isScript("probe"), () => {
                    c1.startService();
                    scene.sim.advance(60);
                }),
            );
            await scene.up({ all: { labels: { zone: "a" } } }, { env: { PULUMI_MKE_PREVIEW: "offline" } });
            assert.equal(scene.sim.cluster.store.get(RESOURCES.nodes, "c1")?.metadata.labels?.["zone"], "a");
        },
    })),
]);
