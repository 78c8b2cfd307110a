/** A machine whose image was taken from a running worker must not take that worker's place. */
import assert from "node:assert/strict";
import { describeScenes, type SceneCase } from "../../world/engine/describe-scenes";
import type { Scene } from "../../world/engine/scene";
import { filesBelow } from "../../world/sim/scripts/files";

const start = { cp: "c1", role: "controller", pools: { pool: "w1 w2" }, plain: true } as const;
const MOVE = { all: { drain: { rules: [{ volumes: "move" }] } } } as const;
const IS_COPY =
    /the host is a copy of node w1, which still runs at [^]*must not contain the k0s service, \/var\/lib\/k0s/;

/** Boots w3 from w1's disk. */
async function bootCopy(scene: Scene, { keepsName }: { readonly keepsName: boolean }): Promise<void> {
    const [original, copy] = [scene.sim.getHost("w1"), scene.sim.getHost("w3")];
    copy.powerOff();
    for (const path of ["/etc", "/mnt", "/usr", "/var"].flatMap((tree) => filesBelow(original.files, tree)))
        copy.files.write(path, original.files.read(path) ?? "", original.files.mode(path));
    const { machineId, kubeletName, hostName } = original;
    Object.assign(copy, { machineId, kubeletName }, keepsName && { hostName });
    copy.units.install("k0sworker", original.units.installed?.args ?? []);
    copy.powerOn();
    await scene.wait(30);
}

describeScenes("a copy of a running worker", __filename, [
    ...[true, false].map((keepsName): SceneCase => ({
        title: `is refused under ${keepsName ? "the same name" : "a new name @long"}, and a blank machine gets the volume`,
        start,
        async play(scene) {
            const db = scene.apps.add({ name: "db", kind: "StatefulSet", on: ["w1"], volume: "local" });
            await bootCopy(scene, { keepsName });
            assert.match(await scene.tryUp({ ...MOVE, pools: { pool: "w1=w3 w2" } }), IS_COPY);
            scene.sim.getHost("w3").powerOff();
            // The simulation has one kubelet for each Node name, which was the copy's.
            scene.sim.getHost("w1").stopService();
            scene.sim.getHost("w1").startService();
            await scene.wait(60);
            await scene.up({ ...MOVE, pools: { pool: "w1=w4 w2" } });
            assert.deepEqual([scene.erased, db.serving, db.claims.contents.staleReads], [["w1"], 1, []]);
        },
    })),
    {
        title: "is refused in the preview as an additional node, even with `takeOver` @long",
        start,
        async play(scene) {
            await bootCopy(scene, { keepsName: false });
            const grown = { pools: { pool: "w1 w2 w3" }, per: { w3: { adopt: "takeOver" } } } as const;
            assert.match(await scene.preview(grown), IS_COPY);
            assert.match(await scene.tryUp(grown), IS_COPY);
        },
    },
]);
