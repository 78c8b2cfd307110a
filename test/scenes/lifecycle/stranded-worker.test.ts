/** Tests that the provider does not remove the only controller behind the DNS name that a worker uses. */
import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "mocha";
import { RESOURCES, type Simulation, startSimulation } from "../../world/sim";
import { checkAndCreate, nodeInputsFor } from "../../world/sim/node-inputs";
import { controller, newRun } from "../../world/support/provider";

describe("removing a controller while a worker reaches the API through a DNS name", () => {
    let sim: Simulation;

    beforeEach(async () => {
        newRun();
        sim = await startSimulation({ speed: 60, flapNewNodes: false });
        sim.addHost("c1", { address: "10.77.0.11" });
        sim.addHost("c2", { address: "10.77.0.12" });
        sim.addHost("w1", { address: "10.77.0.31" });
        sim.bootstrapController("c1");
        sim.addJoinedNode("c2", "controller+worker");
        sim.addJoinedNode("w1", "worker");
        sim.cluster.store.update(RESOURCES.nodes, "w1", ({ metadata }) => {
            metadata.annotations = { "pulumi-mke/api-server": "https://api.lab.test:6443" };
        });
    });

    afterEach(async () => {
        await sim.close();
    });

    const resolveTo = (...addresses: readonly string[]): unknown =>
        sim.world.network.dnsRecords.set("api.lab.test", addresses);

    it("is refused until the name also resolves to another running controller", async () => {
        const { id, outs } = await checkAndCreate(controller, nodeInputsFor(sim, "c2"));
        await assert.rejects(controller.delete(id, outs), {
            message: /worker w1 reaches the API through api\.lab\.test, and /,
        });
        newRun();
        resolveTo("10.77.0.12");
        await assert.rejects(controller.delete(id, outs), {
            message: /through api\.lab\.test, which resolves to 10\.77\.0\.12/,
        });
        newRun();
        // The second address is a stale DNS record, at which no API server listens.
        resolveTo("10.77.0.12", "10.77.0.31");
        await assert.rejects(controller.delete(id, outs), { message: /which resolves to 10\.77\.0\.12/ });
        newRun();
        assert.equal(sim.members().length, 2);
        resolveTo("10.77.0.11", "10.77.0.12");
        await controller.delete(id, outs);
        assert.deepEqual(sim.memberNames(), ["c1"]);
        sim.assertInvariants();
    });
});
