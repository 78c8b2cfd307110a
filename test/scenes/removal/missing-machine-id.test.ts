import assert from "node:assert/strict";
import { describeScenes, type SceneCase } from "../../world/engine/describe-scenes";
import type { Scene } from "../../world/engine/scene";

const START = { cp: "c1", pools: { pool: "w1 w2" }, plain: true } as const;
const WITHOUT_W3 = {};

/** Joins w3 with one machine ID, then reboots it with another. "" is a host without an ID. */
async function joinThenChangeId(scene: Scene, before: string, after: string): Promise<void> {
    const host = scene.sim.getHost("w3");
    host.machineId = before;
    await scene.up({ pools: { pool: "w1 w2 w3" } });
    host.powerOff();
    host.machineId = after;
    host.powerOn();
    await scene.wait(120);
}

const CHANGES = [
    { title: "got its machine ID after it joined", before: "", after: "a".repeat(32) },
    { title: "has lost its machine ID", before: "a".repeat(32), after: "" },
];

const REMOVALS = [true, false].map((isDead): SceneCase => ({
    title: `a controller that was removed ${isDead ? "dead lets the" : "alive does not let the"} next join pass a dead worker`,
    start: { ...START, cp: "c1 c2", role: "controller", all: { onUnreachable: "remove-from-cluster" } },
    async play(scene) {
        const host = scene.sim.getHost("c3");
        host.machineId = "";
        await scene.up({ cp: "c1 c2 c3" });
        if (isDead) host.powerOff();
        await scene.wait(600);
        await scene.up();
        scene.sim.getHost("w2").powerOff();
        await scene.wait(120);
        assert.match(await scene.tryUp({ cp: "c1 c2 c4" }), isDead ? /^$/ : /Node w2 is NotReady/);
    },
}));

describeScenes("a host without a machine ID", __filename, [
    ...REMOVALS,
    ...CHANGES.map(({ title, before, after }): SceneCase => ({
        title: `a worker that ${title} keeps its volume, and is drained and reset once that is gone`,
        start: START,
        async play(scene) {
            await joinThenChangeId(scene, before, after);
            const db = scene.apps.add({ name: "db", kind: "StatefulSet", on: ["w3"], volume: "local" });
            const web = scene.apps.add({ name: "web", on: ["w3", "w3"], budget: { minAvailable: 1 } });
            await scene.wait(120);
            assert.match(await scene.tryUp(WITHOUT_W3), /exists only on Node/);
            assert.deepEqual(scene.erased, []);
            db.delete();
            for (const claim of [...db.claims.disks.keys()]) db.deleteClaim(claim);
            await scene.wait(60);
            await scene.up(WITHOUT_W3);
            assert.deepEqual([scene.erased, scene.node("w3"), web.minServing], [["w3"], undefined, 1]);
        },
    })),
]);
