import assert from "node:assert/strict";
import { afterEach, describe, it } from "mocha";
import { closeAll } from "../../provider/adapters/ssh/pool";
import { REMOVE_UNREACHABLE_ENV } from "../../provider/model/program/intent";
import { failFast } from "../world/sim/fail-fast";
import { TestCluster } from "../world/support/test-cluster";
import { controller, newRun, worker } from "../world/support/provider";

describe("deleting a dead host whose cluster may have been destroyed", function () {
    this.timeout("1m");
    let world: TestCluster;

    afterEach(() => {
        Reflect.deleteProperty(process.env, REMOVE_UNREACHABLE_ENV);
        return world.close();
    });

    async function powerOff(name: string): Promise<string> {
        failFast(world.sim);
        world.sim.getHost(name).powerOff();
        closeAll();
        await world.sim.runFor(300);
        return world.sim.getHost(name).address;
    }

    it(`honours ${REMOVE_UNREACHABLE_ENV} after the last controller is gone`, async () => {
        world = await TestCluster.start(["w1"]);
        const connection = { ...world.sim.connectionArgs("w1"), dialErrorLimit: 0 };
        const { id, outs } = await world.create("w1", { connection });
        const address = await powerOff("w1");
        newRun().clusterOf(outs["clusterId"] as string).isDestroyed = true;
        await assert.rejects(worker.delete(id, outs), { message: /its cluster was destroyed/ });
        process.env[REMOVE_UNREACHABLE_ENV] = address;
        await assert.doesNotReject(worker.delete(id, outs));
    });

    it('does not wait again for a controller with onLastController: "reset" @long', async () => {
        world = await TestCluster.start(["c2", "c3"]);
        const { id, outs } = await world.create("c3", {
            connection: { ...world.sim.connectionArgs("c3"), dialErrorLimit: -1 },
            timeouts: { connect: 86_400 },
            onLastController: "reset",
            onUnreachable: "remove-from-cluster",
        });
        newRun().unresponsiveHosts.markUnresponsive(await powerOff("c3"), performance.now() - 60_000);
        await controller.delete(id, outs);
        assert.deepEqual(world.sim.memberNames().sort(), ["c1", "c2"]);
    });
});
