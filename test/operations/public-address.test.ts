import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "mocha";
import { closeAll } from "../../provider/adapters/ssh/pool";
import type { RawObject } from "../../provider/model/raw-object";
import { RESOURCES } from "../world/sim";
import { useShortLockRelease, TestCluster } from "../world/support/test-cluster";
import { controller, newRun } from "../world/support/provider";

const [PUBLIC, PRIVATE] = ["203.0.113.14", "10.99.0.14"];
const AT_PRIVATE = { api: { address: PRIVATE }, storage: { type: "etcd", etcd: { peerAddress: PRIVATE } } };

describe("a controller that was there, named by another address than etcd's", function () {
    this.timeout("2m");
    useShortLockRelease();
    let world: TestCluster;
    let made: { id: string; outs: RawObject };
    const role = "controller";

    beforeEach(async () => {
        world = await TestCluster.start(["c2"]);
        world.sim.addHost("c4", { address: PUBLIC, addresses: [PRIVATE] });
        world.sim.addJoinedNode("c4", role, { spec: AT_PRIVATE });
        made = await world.create("c4", more());
    });

    afterEach(() => world.close());

    function more(): RawObject {
        const connection = { ...world.sim.connectionArgs("c4"), perDialTimeout: 10, dialErrorLimit: 0 };
        return { role, connection, onUnreachable: "remove-from-cluster", backup: { skip: true } };
    }

    it("is removed with its member, although its machine cannot be asked", async () => {
        const { sim } = world;
        sim.getHost("c4").addFirewallRule({ port: 22 });
        closeAll();
        newRun();
        await controller.delete(made.id, made.outs);
        assert.deepEqual(sim.memberNames(), ["c1", "c2"]);
        const left = sim.cluster.store.list(RESOURCES.controlNodes).map(({ metadata }) => metadata.name);
        assert.deepEqual(left.sort(), ["c1", "c2"]);
    });

    it("is rebuilt on the blank machine that took its place", async () => {
        const { sim } = world;
        sim.getHost("c4").replaceWithBlankMachine({ keepsHostKey: true });
        await sim.runFor(120);
        const outs = await world.refresh("c4", made);
        assert.match(String(outs["state"]), /^rebuild: /);
        assert.equal((await world.update("c4", made.id, outs, more()))["status"], "ready");
        assert.deepEqual(sim.memberNames(), ["c1", "c2", "c4"]);
    });

    it("gets into the state of an earlier version by a refresh and by an update, and is never replaced for that", async () => {
        const { memberId, ...outs } = made.outs;
        const older = { id: made.id, outs: { ...outs, peerAddress: PUBLIC } };
        const named = { ...more(), privateAddress: PRIVATE };
        const refreshed = await world.refresh("c4", older);
        for (const state of [older.outs, refreshed]) {
            const { changes, replaces } = await controller.diff(made.id, state, await world.checkedInputs("c4", named));
            assert.deepEqual([changes, replaces], [true, []]);
        }
        const updated = await world.update("c4", made.id, older.outs, named);
        for (const found of [refreshed, updated]) {
            assert.deepEqual([found["peerAddress"], found["memberId"]], [PRIVATE, memberId]);
        }
    });
});
