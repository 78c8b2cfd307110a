import assert from "node:assert/strict";
import type { Scene } from "../../world/engine/scene";
import type { App } from "../../world/sim";
import { describeScenes } from "../../world/engine/describe-scenes";

const rules = [{ volumes: "recreate", synced: "ready" }] as const;
const start = { cp: "c1", role: "controller", pools: { pool: "w3 w4" }, all: { drain: { rules } } } as const;
const REPLACED = { pools: { pool: "w5 w6" } };

/** No stack manages w1 and w2, which the simulated scheduler prefers. */
async function addDatabase(scene: Scene): Promise<App> {
    for (const name of ["w1", "w2"]) scene.sim.addJoinedNode(name, "worker");
    await scene.wait(60);
    return scene.apps.add({
        name: "db",
        kind: "StatefulSet",
        volume: "local",
        readiness: "probe",
        antiAffinity: true,
        on: ["w3", "w4"],
    });
}

describeScenes("replicas that are recreated beside unmanaged Nodes", __filename, [
    {
        title: 'cause a warning for each copy that lands there under drain.protection: "none"',
        start: { ...start, all: { drain: { rules, protection: "none" } } },
        async play(scene) {
            await addDatabase(scene);
            await scene.up(REPLACED);
            for (const name of ["w1", "w2"])
                assert.match(scene.warnings, new RegExp(`on Node ${name}, which no stack manages`));
        },
    },
    {
        title: "keep one copy in the stack, and the advised rule finishes the run",
        start,
        async play(scene) {
            const db = await addDatabase(scene);
            assert.match(
                await scene.tryUp(REPLACED),
                /all copies could end up on Nodes that no stack manages.*volumes: "move"/s,
            );
            await scene.up({ ...REPLACED, all: { drain: { rules: [{ volumes: "move" }, ...rules] } } });
            assert.match(db.nodes.join(), /^w1,w[56]$/);
        },
    },
]);
