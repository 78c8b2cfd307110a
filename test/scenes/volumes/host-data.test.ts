// @sampled
/** A reachable host keeps its data until a rule or a permission gives it up, with or without a claim or a Node. */
import assert from "node:assert/strict";
import type { DrainArgs } from "pulumi-mke";
import { advisedOverride, describeScenes, type SceneCase } from "../../world/engine/describe-scenes";
import { isCordon, isEviction, ran, type Scene } from "../../world/engine/scene";
import { type App, type AppOptions, RESOURCES } from "../../world/sim";
import { HOSTNAME } from "../../world/sim/apps/manifests";
import { readyCondition } from "../../world/sim/k0s/objects";

const start = { cp: "c1", role: "controller", pools: { pool: "w1 w2" } } as const;
const SHRUNK = { pools: { pool: "- w2" } };
const REPLACED = { pools: { pool: "w1=w3 w2" } };
const DB: AppOptions = { name: "db", kind: "StatefulSet", on: ["w1"], volume: "local", readiness: "probe" };
const FILES: AppOptions = { name: "files", on: ["w1"], volume: "hostPath" };
const HAS_FILES =
    /because data would be lost.*\s+hostPath \/var\/lib\/files .*Deployment default\/files\) has files on Node w1/;
const ONLY_COPY = /it stays in the cluster, because data .*\s+volume .*data-db-0.* exists only on Node/;
const MOVE: DrainArgs = { rules: [{ volumes: "move" }] };
const DISCARD: DrainArgs = { rules: [{ volumes: "discard" }] };

const ROOK = { apiVersion: "ceph.rook.io/v1", kind: "CephCluster", name: "rook-ceph" };
const MONITOR: AppOptions = { ...FILES, name: "mon", parent: ROOK, hostPath: "/var/lib/rook/mon-a/data" };
const OSD: AppOptions = { ...MONITOR, name: "osd", volume: "network", hostPath: "/var/lib/rook/rook-ceph/set1-data-0" };
const CSI_CONTROLLER: AppOptions = {
    ...FILES,
    name: "ctrlplugin",
    parent: { apiVersion: "csi.ceph.io/v1", kind: "Driver" },
    on: ["w1", "w2"],
    antiAffinity: true,
};
const ON_W1 = { nodeSelector: { [HOSTNAME]: "w1" } };
const OPERATED: AppOptions = {
    ...FILES,
    name: "db",
    kind: "Custom",
    owner: { apiVersion: "example.com/v1", kind: "Database" },
    readiness: "probe",
    hostPath: "/srv/db/0",
};
const AGENT: AppOptions = { name: "agent", kind: "DaemonSet", volume: "hostPath" };

/** The applications whose `hostPath` the messages name. */
function namedIn(messages: string): string[] {
    return [
        ...new Set(messages.matchAll(/hostPath \S+ \(pod \S+, \w+ \w+\/([\w-]+)\)/g).map(([, name = ""]) => name)),
    ].sort();
}

function cordon({ sim }: Scene): void {
    sim.cluster.store.update(RESOURCES.nodes, "w1", (node) => (node.spec = { ...node.spec, unschedulable: true }));
}

/** Longhorn's pods for w1. While the Node is cordoned, they lose their disruption budget and are not recreated. */
function addLonghorn(scene: Scene): App[] {
    const shared = { namespace: "longhorn", volume: "hostPath", hostPath: "/var/lib/longhorn/" } as const;
    scene.apps.add({ ...AGENT, ...shared });
    const add = (name: string, kind: string, options: Partial<AppOptions>): App => {
        const owner = { apiVersion: "longhorn.io/v1beta2", kind };
        const pod = { ...shared, ...ON_W1, restartPolicy: "Never", ...options } as const;
        return addWithFiles(scene, { name, kind: "Custom", owner, on: ["w1"], ...pod });
    };
    const managers = [
        add("instances", "InstanceManager", {
            hostPath: "/var/lib/longhorn/engine-binaries/",
            budget: { minAvailable: 1 },
        }),
        add("images", "BackingImageManager", { readiness: "probe" }),
    ];
    const { store, watchers } = scene.sim.cluster;
    watchers.push((resource, { metadata, spec }) => {
        if (resource !== RESOURCES.nodes || metadata.name !== "w1") return;
        const isCordoned = spec?.["unschedulable"] === true;
        for (const manager of managers) manager.isStuck = isCordoned;
        if (isCordoned) store.delete(RESOURCES.budgets, "instances", "longhorn");
    });
    return managers;
}

function addRunners(scene: Scene): void {
    const owner = { apiVersion: "actions.github.com/v1alpha1", kind: "EphemeralRunner", operator: "newOwner" } as const;
    const parent = { apiVersion: owner.apiVersion, kind: "EphemeralRunnerSet" };
    const runner = { ...FILES, kind: "Custom", owner, parent, restartPolicy: "Never", hostPath: "/mnt/cache" } as const;
    addWithFiles(scene, { ...runner, name: "runner" });
    addWithFiles(scene, { ...runner, name: "dind", readiness: "probe" });
}

function addWithFiles({ apps, sim }: Scene, options: AppOptions): App {
    const { name, hostPath = `/var/lib/${name}` } = options;
    sim.getHost("w1").files.write(`${hostPath.replace(/\/$/, "")}/file`, "the only copy");
    return apps.add(options);
}

async function deleteNode(scene: Scene, name = "w1"): Promise<void> {
    await scene.wait(30);
    scene.sim.cluster.store.delete(RESOURCES.nodes, name);
    await scene.wait(120);
}

/** Runs the `kubectl delete pv` of an error. */
function deleteAdvisedVolume({ sim }: Scene, error: string): void {
    const [, name = ""] = /^ +kubectl delete pv (\S+)$/m.exec(error) ?? assert.fail(error);
    sim.cluster.store.delete(RESOURCES.volumes, name);
}

function sceneCase(title: string, play: SceneCase["play"], ownStart: SceneCase["start"] = start): SceneCase {
    return { title, start: ownStart, play };
}

describeScenes("data without a bound claim or a Node", __filename, [
    sceneCase("a hostPath stops a replacement despite a move rule, until the advised rule", async (scene) => {
        addWithFiles(scene, FILES);
        assert.match(await scene.preview(REPLACED), HAS_FILES);
        const error = await scene.tryUp({ ...REPLACED, all: { drain: MOVE } });
        assert.match(error, HAS_FILES);
        assert.match(error, /{ namespace: "default", selector: "app=files", volumes: "discard" }/);
        assert.deepEqual(scene.sim.events.filter(isCordon), []);
        const rules = [{ namespace: "default", selector: "app=files", volumes: "discard" }] as const;
        await scene.up({ ...REPLACED, all: { drain: { rules } } });
        assert.match(scene.warnings, /hostPath \/var\/lib\/files/);
        assert.deepEqual(scene.erased, ["w1"]);
    }),
    sceneCase("a hostPath keeps a broken node until the advised waiver @long", async (scene) => {
        addWithFiles(scene, FILES);
        await scene.wait(30);
        scene.sim.getHost("w1").stopService();
        await scene.wait(600);
        const error = await scene.tryUp(SHRUNK);
        assert.match(error, HAS_FILES);
        await scene.up(SHRUNK, advisedOverride(error));
    }),
    sceneCase("empty, shared and system directories and those of DaemonSets are no loss", async (scene) => {
        scene.apps.add(FILES);
        scene.sim.getHost("w1").networkMounts.push("/nfs");
        for (const [index, hostPath] of ["/nfs/app", "/", "/var/log/pods/", "/tmp", "/var/cache/app"].entries())
            addWithFiles(scene, { ...FILES, name: `app${index}`, hostPath });
        addWithFiles(scene, { name: "agent", kind: "DaemonSet", volume: "hostPath" });
        await scene.up(SHRUNK);
        assert.deepEqual([scene.warnings, scene.erased], ["", ["w1"]]);
    }),
    sceneCase("files on a network mount below a hostPath are no loss, unlike those beside it", async (scene) => {
        scene.apps.add(FILES);
        const { files, networkMounts } = scene.sim.getHost("w1");
        networkMounts.push("/var/lib/files/nfs");
        for (const path of ["nfs/photo", "nfs-index"]) files.write(`/var/lib/files/${path}`, "data");
        assert.match(await scene.preview(SHRUNK), HAS_FILES);
        files.remove("/var/lib/files/nfs-index");
        await scene.up(SHRUNK);
        assert.deepEqual([scene.warnings, scene.erased], ["", ["w1"]]);
    }),
    sceneCase("Longhorn and CI runners with a cache only warn, and CSI sidecars are no loss", async (scene) => {
        addLonghorn(scene);
        addRunners(scene);
        addWithFiles(scene, {
            ...FILES,
            name: "attacher",
            hostPath: "/var/lib/k0s/kubelet/plugins/driver.longhorn.io",
        });
        assert.equal(await scene.preview(REPLACED), "");
        await scene.up(REPLACED);
        assert.deepEqual([namedIn(scene.warnings), scene.erased], [["dind", "images", "instances", "runner"], ["w1"]]);
    }),
    sceneCase(
        "a reboot passes with CI runners, and with Longhorn's pods that return only after the uncordon",
        async (scene) => {
            const managers = addLonghorn(scene);
            addRunners(scene);
            const reboot = { args: { pool: { maintenance: { id: "1", reboot: "always" } } } } as const;
            assert.equal(await scene.preview(reboot), "");
            await scene.up(reboot);
            assert.equal(scene.warnings, "");
            assert.deepEqual(
                managers.map(({ minServing, serving }) => [minServing, serving]),
                [
                    [0, 1],
                    [0, 1],
                ],
            );
        },
    ),
    sceneCase("an operator's pod with a readiness check stops a replacement until the advised rule", async (scene) => {
        addWithFiles(scene, OPERATED);
        const others = [{ hostPath: "/" }, { hostPath: "/srv/db/0/log" }, { readOnly: true }, { namespace: "other" }];
        for (const [index, agent] of others.entries())
            scene.apps.add({ ...AGENT, name: `agent${index}`, hostPath: "/srv", ...agent });
        assert.deepEqual(namedIn(await scene.preview(REPLACED)), ["db"]);
        assert.match(await scene.tryUp(REPLACED), /{ namespace: "default", selector: "app=db", volumes: "discard" }/);
        assert.deepEqual(scene.sim.events.filter(isCordon), []);
        const rules = [{ namespace: "default", selector: "app=db", volumes: "discard" }] as const;
        await scene.up({ ...REPLACED, all: { drain: { rules } } });
        assert.deepEqual(scene.erased, ["w1"]);
    }),
    sceneCase(
        "an operator's pod only warns if a DaemonSet of its namespace writes to a parent directory",
        async (scene) => {
            addWithFiles(scene, OPERATED);
            scene.apps.add({ ...AGENT, hostPath: "/srv" });
            await scene.up(SHRUNK);
            assert.deepEqual([namedIn(scene.warnings), scene.erased], [["db"], ["w1"]]);
        },
    ),
    sceneCase("Rook's CSI controller and its OSD on a claim only warn", async (scene) => {
        for (const app of [CSI_CONTROLLER, OSD]) addWithFiles(scene, app);
        assert.equal(await scene.preview(REPLACED), "");
        await scene.up(REPLACED);
        assert.deepEqual([namedIn(scene.warnings), scene.erased], [["ctrlplugin", "osd"], ["w1"]]);
    }),
    sceneCase(
        "Rook's CSI controller lets the only worker be replaced once its Pending replica runs on the successor",
        async (scene) => {
            addWithFiles(scene, { ...CSI_CONTROLLER, on: ["w1"], replicas: 2 });
            const change = { pools: { pool: "w1=w3" } };
            assert.equal(await scene.preview(change), "");
            await scene.up(change);
            assert.deepEqual(scene.erased, ["w1"]);
        },
        { ...start, pools: { pool: "w1" } },
    ),
    sceneCase(
        "neither a replica nor a claim excuses a pinned Deployment, a StatefulSet or a user's own",
        async (scene) => {
            addWithFiles(scene, { ...OSD, ...ON_W1, name: "pinned" });
            addWithFiles(scene, { ...OSD, name: "ephemeral", volume: "ephemeral" });
            addWithFiles(scene, { ...CSI_CONTROLLER, name: "set", kind: "StatefulSet" });
            addWithFiles(scene, { ...CSI_CONTROLLER, name: "together", on: ["w1", "w1"] });
            addWithFiles(scene, { ...FILES, on: ["w1", "w2"] });
            assert.deepEqual(namedIn(await scene.preview(SHRUNK)), ["ephemeral", "files", "pinned", "set", "together"]);
        },
    ),
    ...Object.entries<(scene: Scene, movers: readonly App[]) => void>({
        cordon(scene, movers) {
            cordon(scene);
            for (const { pods } of movers) pods[0]?.terminate();
        },
        outage: (scene) => scene.sim.getHost("w1").stopService(),
        "outage, although the Node was cordoned later"(scene) {
            scene.sim.getHost("w1").stopService();
            scene.sim.world.clock.after(590, () => cordon(scene));
        },
    }).map(([event, begin]) =>
        sceneCase(`only the pods that have appeared elsewhere since the ${event} keep a node`, async (scene) => {
            addWithFiles(scene, { ...FILES, name: "stranger", on: ["w2"] });
            const movers = [FILES, MONITOR, OPERATED].map((app) => addWithFiles(scene, app));
            await scene.wait(120);
            begin(scene, movers);
            await scene.wait(600);
            assert.deepEqual(namedIn(await scene.tryUp(SHRUNK)), ["db", "files", "mon"]);
        }),
    ),
    sceneCase(
        "a pod that moved in an outage keeps a node whose Ready status has changed again since",
        async (scene) => {
            addWithFiles(scene, { ...FILES, name: "stranger", on: ["w2"] });
            const { pods } = addWithFiles(scene, FILES);
            const { name = "", namespace } = pods[0]?.object.metadata ?? {};
            scene.apps.add({ name: "csi", kind: "DaemonSet" });
            await scene.wait(120);
            scene.sim.getHost("w1").stopService();
            await scene.wait(600);
            // A kubelet that returns without a pod network reports NotReady, and removes the evicted pods.
            const { cluster } = scene.sim;
            cluster.store.patchStatus(RESOURCES.nodes, "w1", { conditions: [readyCondition(false, cluster.now())] });
            cluster.store.delete(RESOURCES.pods, name, namespace);
            await scene.wait(120);
            assert.deepEqual(namedIn(await scene.tryUp(SHRUNK)), ["files"]);
        },
    ),
    sceneCase("the retry of a killed drain does not blame a pod that has always run elsewhere", async (scene) => {
        addWithFiles(scene, { ...FILES, on: ["w2"] });
        scene.apps.add({ name: "web", on: ["w1", "w2"] });
        await scene.wait(120);
        scene.once(isEviction, scene.kill);
        await scene.tryUp(SHRUNK);
        assert.equal(scene.node("w1")?.spec?.["unschedulable"], true);
        await scene.up(SHRUNK);
        assert.deepEqual([namedIn(scene.warnings), scene.erased], [[], ["w1"]]);
    }),
    sceneCase(
        "Rook's monitor stops a removal unless `hooks.beforeRemove` retires it, and its logs do not @long",
        async (scene) => {
            const monitor = addWithFiles(scene, MONITOR);
            addWithFiles(scene, { ...MONITOR, name: "mgr", hostPath: "/var/lib/rook/rook-ceph/log" });
            assert.equal(await scene.preview(SHRUNK), "");
            assert.match(scene.warnings, /refused unless this changes first\s+hostPath \/var\/lib\/rook\/mon-a/);
            assert.match(await scene.tryUp(SHRUNK), /it stays in the cluster.*\s+hostPath \/var\/lib\/rook\/mon-a/);
            assert.deepEqual(scene.sim.events.filter(isCordon), []);
            scene.once(ran("sleep 10"), () => monitor.delete());
            await scene.up(SHRUNK);
            assert.deepEqual(scene.erased, ["w1"]);
        },
        { ...start, args: { pool: { hooks: { beforeRemove: ["sleep 10"] } } } },
    ),
    sceneCase("a retained volume stops a removal until it is deleted as advised", async (scene) => {
        const db = scene.apps.add({ ...DB, reclaimPolicy: "Retain" });
        await scene.wait(30);
        db.scale(0);
        await scene.wait(30);
        assert.match(await scene.preview(SHRUNK), /delete pvc data-db-0\n +kubectl delete pv pvc-/);
        db.deleteClaim("data-db-0");
        await scene.wait(30);
        const error = await scene.tryUp(SHRUNK);
        assert.match(error, /is Released, and its reclaim policy retains its data on Node w1/);
        deleteAdvisedVolume(scene, error);
        await scene.up(SHRUNK);
    }),
    sceneCase(
        "a retained volume that a rule has released does not stop the retry of a killed run @long",
        async (scene) => {
            scene.apps.add({ ...DB, reclaimPolicy: "Retain" });
            await scene.wait(30);
            const isReleased = (): boolean =>
                scene.sim.cluster.store.list(RESOURCES.volumes).some(({ status }) => status?.["phase"] === "Released");
            scene.once(isReleased, scene.kill);
            await scene.tryUp({ ...SHRUNK, all: { drain: DISCARD } });
            assert.deepEqual([isReleased(), scene.erased], [true, []]);
            await scene.up({ ...SHRUNK, all: { drain: DISCARD } });
        },
    ),
    sceneCase("the volume of a deleted Node stays, and moves once the Node is registered as advised", async (scene) => {
        const db = scene.apps.add(DB);
        await deleteNode(scene);
        assert.match(await scene.preview(SHRUNK), ONLY_COPY);
        assert.match(await scene.tryUp(SHRUNK), /"move" }[^]*run `systemctl restart k0sworker`/);
        assert.match(
            await scene.tryUp({ ...SHRUNK, all: { drain: MOVE } }),
            /cannot be moved: its Node has been deleted/,
        );
        scene.sim.getHost("w1").stopService();
        scene.sim.getHost("w1").startService();
        await scene.wait(120);
        await scene.up({ ...SHRUNK, all: { drain: MOVE } });
        assert.deepEqual([scene.erased, db.nodes, db.claims.contents.staleReads], [["w1"], ["w2"], []]);
    }),
    ...[{ ...DB, volume: "localCsi" } as const, FILES].map((app) =>
        sceneCase(`the ${app.volume} data of a deleted Node stays until a rule discards it @long`, async (scene) => {
            addWithFiles(scene, app);
            await deleteNode(scene);
            assert.match(await scene.tryUp(SHRUNK), app === FILES ? HAS_FILES : ONLY_COPY);
            await scene.up({ ...SHRUNK, all: { drain: DISCARD } });
            assert.deepEqual(scene.erased, ["w1"]);
        }),
    ),
    sceneCase("a deleted Node does not stay for the data of other nodes @long", async (scene) => {
        for (const volume of ["local", "localCsi", "hostPath"] as const)
            scene.apps.add({ ...DB, name: volume.toLowerCase(), on: ["w2"], volume });
        await deleteNode(scene);
        await scene.up(SHRUNK);
        assert.deepEqual([scene.warnings, scene.erased], ["", ["w1"]]);
    }),
    sceneCase(
        "a healthy controller whose Node was deleted stays until the advised waiver @long",
        async (scene) => {
            scene.apps.add({ ...DB, on: ["c3"] });
            await deleteNode(scene, "c3");
            const error = await scene.tryUp({ cp: "c1 c2" });
            assert.match(error, ONLY_COPY);
            await scene.up({ cp: "c1 c2" }, advisedOverride(error));
            assert.deepEqual(scene.erased, ["c3"]);
        },
        { cp: "c1 c2 c3" },
    ),
]);
