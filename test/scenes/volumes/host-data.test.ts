/** A reachable host keeps its data until a rule or a permission gives it up, with or without a claim or a Node. */
import assert from "node:assert/strict";
import type { DrainArgs } from "pulumi-mke";
import { advisedOverride, describeScenes, type SceneCase } from "../../world/engine/describe-scenes";
import { isCordon, ran, type Scene } from "../../world/engine/scene";
import { type App, type AppOptions, RESOURCES } from "../../world/sim";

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
    sceneCase("Longhorn's instance manager only warns, and its CSI sidecars are no loss @long", async (scene) => {
        const owner = { apiVersion: "longhorn.io/v1beta2", kind: "InstanceManager" };
        addWithFiles(scene, { ...FILES, name: "longhorn", kind: "Custom", owner });
        addWithFiles(scene, {
            ...FILES,
            name: "attacher",
            hostPath: "/var/lib/k0s/kubelet/plugins/driver.longhorn.io",
        });
        await scene.up(REPLACED);
        assert.match(scene.warnings, /hostPath \/var\/lib\/longhorn .* has files on Node w1/);
        assert.doesNotMatch(scene.warnings, /attacher/);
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
