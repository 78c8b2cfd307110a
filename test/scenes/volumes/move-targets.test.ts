import assert from "node:assert/strict";
import { MOVE_STEPS } from "../../world/engine/move-steps";
import { isEviction, type Scene } from "../../world/engine/scene";
import { type AppOptions, RESOURCES } from "../../world/sim";
import { describeScenes, type SceneCase } from "../../world/engine/describe-scenes";

const drain = { timeout: 60, rules: [{ volumes: "move" }] } as const;
const start = { cp: "c1", role: "controller", pools: { pool: "w1" }, all: { drain } } as const;
const FIVE = { ...start, pools: { pool: "w1 w2 w3 w4 w5" } };
const SHRUNK = { pools: { pool: "- w2 w3 w4 w5" } };
const REPLACED = { pools: { pool: "w4" } };
const DB: AppOptions = { name: "db", kind: "StatefulSet", on: ["w1"], volume: "local" };
const REPLICATED = { ...DB, on: ["w1", "w2", "w3"] };
const ZONE = "topology.kubernetes.io/zone";
const PATH = "/mnt/data-db-0";
const PROVISIONED_BY = "pv.kubernetes.io/provisioned-by";

function setZones(scene: Scene, zones: string): void {
    zones.split(" ").forEach((zone, index) => scene.apps.label(`w${index + 1}`, { [ZONE]: zone }));
}

function provisionerOn(scene: Scene, node: string): Record<string, string> {
    return { [PROVISIONED_BY]: `local-volume-provisioner-${node}-${scene.node(node)?.metadata.uid ?? ""}` };
}

/** Does what the static provisioner does with a disk that none of its volumes uses. */
function publish(scene: Scene, node: string, phase = "Available"): void {
    const matchExpressions = [{ key: "kubernetes.io/hostname", operator: "In", values: [node] }];
    scene.sim.cluster.store.create(RESOURCES.volumes, {
        metadata: { name: "offer", annotations: provisionerOn(scene, node) },
        spec: { local: { path: PATH }, nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions }] } } },
        status: { phase },
    });
}

function withStaticVolume(title: string, endsOn: string, play: (scene: Scene) => Promise<void>): SceneCase {
    return {
        title,
        start,
        async play(scene) {
            const { store } = scene.sim.cluster;
            const db = scene.apps.add(DB);
            const name = store.list(RESOURCES.volumes)[0]?.metadata.name ?? "";
            store.update(RESOURCES.volumes, name, ({ metadata }) => {
                metadata.annotations = provisionerOn(scene, "w1");
            });
            await play(scene);
            await scene.wait(20);
            assert.deepEqual(
                [db.nodes, db.serving, store.get(RESOURCES.volumes, name)?.metadata.annotations?.[PROVISIONED_BY]],
                [[endsOn], 1, provisionerOn(scene, endsOn)[PROVISIONED_BY]],
            );
        },
    };
}

describeScenes("the target of a volume's move", __filename, [
    ...(
        [
            ["stays in its zone under a spread constraint", "a b c b a", { spread: ZONE }],
            ["is in an unused zone if the old zone ends", "a b c b d", { spread: ZONE }],
            ["keeps replicas in different zones without a constraint", "a b c b a", {}],
        ] as const
    ).map(([title, zones, constraint]): SceneCase => ({
        title,
        start: FIVE,
        async play(scene) {
            setZones(scene, zones);
            const db = scene.apps.add({ ...REPLICATED, ...constraint });
            await scene.up(SHRUNK);
            assert.deepEqual([db.nodes.toSorted(), db.serving], [["w2", "w3", "w5"], 3]);
        },
    })),
    {
        title: "is refused before the drain if the only permitted zone has no room, and found once that zone is gone",
        start: FIVE,
        async play(scene) {
            setZones(scene, "a b c b d");
            const db = scene.apps.add({ ...REPLICATED, spread: ZONE });
            scene.sim.getHost("w5").volumes.set("/mnt", 100);
            assert.match(await scene.tryUp(SHRUNK), /topology spread of db-0/);
            assert.deepEqual(scene.sim.events.filter(isEviction), []);
            setZones(scene, "a b c b c");
            await scene.up(SHRUNK);
            assert.equal(db.serving, 3);
        },
    },
    {
        title: "is given up if a new zone rules it out during the move",
        start: FIVE,
        async play(scene) {
            setZones(scene, "a b c b c");
            const db = scene.apps.add({ ...REPLICATED, spread: ZONE });
            scene.once(MOVE_STEPS["the last copy"], () => setZones(scene, "a b c b d"));
            assert.match(await scene.tryUp(SHRUNK), /topology spread/);
            await scene.wait(20);
            assert.deepEqual([scene.erased, db.serving], [[], 3]);
        },
    },
    ...(["the first copy", "the last copy"] as const).map((step): SceneCase => ({
        title: `is given up if it gets a taint during ${step}, and takes the volume once the taint is gone`,
        start,
        async play(scene) {
            const db = scene.apps.add(DB);
            const setTaints = (...taints: object[]): void =>
                scene.sim.cluster.store.update(RESOURCES.nodes, "w4", ({ spec }) =>
                    Object.assign(spec ?? {}, { taints }),
                );
            scene.once(MOVE_STEPS[step], () => setTaints({ key: "reclaimed-soon", effect: "NoSchedule" }));
            const since = scene.sim.events.length;
            const error = await scene.tryUp(REPLACED);
            assert.match(
                error,
                /w4 can no longer take[^]*has a taint that db-0 does not tolerate[^]*repeat the command/,
            );
            const events = scene.sim.events.slice(since);
            assert.ok(!events.some(MOVE_STEPS["the volume's deletion"]), "the volume was switched");
            assert.equal(events.some(isEviction), step === "the last copy");
            await scene.wait(20);
            assert.deepEqual([scene.erased, db.nodes, db.serving], [[], ["w1"], 1]);
            setTaints();
            await scene.up(REPLACED);
            assert.deepEqual([db.nodes, db.serving], [["w4"], 1]);
        },
    })),
    {
        title: "is checked against the evicted pod until its successor exists",
        start,
        async play(scene) {
            const db = scene.apps.add({ ...DB, tolerates: ["tolerated"] });
            const taintWith = (key: string): void =>
                scene.sim.cluster.store.update(RESOURCES.nodes, "w4", ({ spec }) =>
                    Object.assign(spec ?? {}, { taints: [{ key, effect: "NoSchedule" }] }),
                );
            scene.once(isEviction, () => (db.isStuck = true));
            scene.once(MOVE_STEPS["the last copy"], () => {
                assert.deepEqual(db.pods, []);
                taintWith("reclaimed-soon");
            });
            assert.match(await scene.tryUp(REPLACED), /w4 can no longer take[^]*a taint that db-0 does not tolerate/);
            assert.ok(!scene.sim.events.some(MOVE_STEPS["the volume's deletion"]), "the volume was switched");
            db.isStuck = false;
            await scene.wait(30);

            taintWith("tolerated");
            scene.once(isEviction, () => (db.isStuck = true));
            scene.once(MOVE_STEPS["the volume's creation"], () => (db.isStuck = false));
            await scene.up(REPLACED);
            assert.deepEqual([db.nodes, db.serving], [["w4"], 1]);
        },
    },
    {
        title: "keeps the 15 % free that the kubelet requires for images",
        start: { ...start, pools: { pool: "w1 w2 w3" } },
        async play(scene) {
            const db = scene.apps.add(DB);
            scene.sim.getHost("w2").volumes.set("/mnt", 24_000);
            await scene.up({ pools: { pool: "- w2 w3" } });
            assert.deepEqual(db.nodes, ["w3"]);
        },
    },
    withStaticVolume("gets the static provisioner's volume, and no second one for its disk", "w4", async (scene) => {
        scene.once(MOVE_STEPS["the volume's creation"], () => publish(scene, "w4"));
        await scene.up(REPLACED);
        assert.equal(scene.sim.cluster.store.get(RESOURCES.volumes, "offer"), undefined);
    }),
    withStaticVolume("is emptied if its disk is offered during the copy", "w1", async (scene) => {
        scene.once(MOVE_STEPS["the first copy"], () => publish(scene, "w4"));
        assert.match(await scene.tryUp(REPLACED), /w4 has the PersistentVolume offer/);
        assert.deepEqual([scene.sim.events.filter(isEviction), scene.sim.getHost("w4").files.list("/mnt")], [[], []]);
    }),
    withStaticVolume("is not emptied if another claim has used its disk", "w1", async (scene) => {
        const { files } = scene.sim.getHost("w4");
        scene.once(isEviction, () => {
            publish(scene, "w4", "Released");
            files.write(`${PATH}/theirs`, "kept");
        });
        assert.match(await scene.tryUp(REPLACED), /w4 has the PersistentVolume offer/);
        assert.equal(files.text(`${PATH}/theirs`), "kept");
    }),
    withStaticVolume("leaves no second volume for the source's disk when the move is undone", "w1", async (scene) => {
        scene.once(MOVE_STEPS["the check without a volume"], () => publish(scene, "w1"));
        scene.sim.getHost("w4").missingImages.add("db");
        assert.match(await scene.tryUp(REPLACED), /ImagePullBackOff/);
        assert.equal(scene.sim.cluster.store.get(RESOURCES.volumes, "offer"), undefined);
    }),
    ...(["the volume's creation", "the copy's release"] as const).map((step): SceneCase => ({
        title: `is named as down if it loses power at ${step}, and no override is offered for the source`,
        start,
        async play(scene) {
            scene.apps.add({ ...DB, startSeconds: 30 });
            scene.once(MOVE_STEPS[step], () => scene.sim.getHost("w4").powerOff());
            const error = await scene.tryUp(REPLACED);
            assert.match(error, /last copy .* Node w4, which does not respond[^]*gives up the last reachable copy/);
            assert.doesNotMatch(error + (await scene.tryUp(REPLACED)), /ACCEPT_DEGRADED=\S*w1/);
            assert.deepEqual(scene.erased, []);
        },
    })),
]);
