import assert from "node:assert/strict";
import { objectOrEmpty } from "../../../provider/model/raw-object";
import type { Scene } from "../../world/engine/scene";
import { connectionVia } from "../../world/engine/setup";
import { describeScenes } from "../../world/engine/describe-scenes";

const POOL = { machine: () => ({ triggers: ["i-1"] }), timeouts: { connect: 600 } };

function bootSlowly({ sim }: Scene, name: string): void {
    sim.getHost(name).powerOff();
    sim.world.clock.after(400, () => sim.getHost(name).powerOn());
}

describeScenes("a machine from the machine callback", __filename, [
    {
        title: "has until timeouts.connect to boot, and its state keeps the default limit",
        start: { cp: "c1" },
        async play(scene) {
            const edit = { pools: { pool: "w1" }, args: { pool: POOL } };
            bootSlowly(scene, "w1");
            await scene.up(edit);
            assert.equal(objectOrEmpty(scene.stack.state.get("pool-n1")?.outs["connection"])["dialErrorLimit"], 10);
            await scene.refresh();
            await scene.up(edit);
            assert.deepEqual(scene.outcomes, []);
        },
    },
    {
        title: "keeps an explicit dialErrorLimit",
        start: { cp: "c1" },
        async play(scene) {
            const connection = { ...connectionVia(scene.sim, scene.stack.bastion), dialErrorLimit: 10 };
            bootSlowly(scene, "w1");
            const errors = await scene.tryUp({ pools: { pool: "w1" }, args: { pool: { ...POOL, connection } } });
            assert.match(errors, /dialErrorLimit/);
        },
    },
]);
