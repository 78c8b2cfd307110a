/** Tests the basic lifecycle of a controller and a worker. */
import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "mocha";
import type { NodeProvider } from "../../../provider";
import type { RawObject } from "../../../provider/model/raw-object";
import { type Simulation, startSimulation } from "../../world/sim";
import { checkAndCreate, nodeInputsFor } from "../../world/sim/node-inputs";
import { controller, newRun, worker } from "../../world/support/provider";

/** The tests call the provider as Pulumi does. The provider reaches the simulation only through the SSH bastion. */
describe("the provider on a simulated cluster", () => {
    let sim: Simulation;

    beforeEach(async () => {
        newRun();
        sim = await startSimulation({ speed: 30 });
        for (const index of [1, 2, 3]) sim.addHost(`c${index}`, { address: `10.77.0.1${index}` });
        sim.addHost("w1", { address: "10.77.0.31" });
        sim.bootstrapController("c1");
    });

    afterEach(async () => {
        await sim.close();
    });

    const create = (
        kind: NodeProvider,
        name: string,
        overrides?: RawObject,
    ): Promise<{ id: string; outs: RawObject }> => checkAndCreate(kind, nodeInputsFor(sim, name, overrides));

    it("adds and removes a controller", async () => {
        const { id, outs } = await create(controller, "c2");
        assert.equal(sim.members().length, 2);
        sim.assertInvariants();
        await controller.delete(id, outs);
        assert.deepEqual(sim.memberNames(), ["c1"]);
        sim.assertInvariants();
        assert.equal(sim.getHost("c2").units.installed, undefined);
    });

    it("adds and removes a worker", async () => {
        const { id, outs } = await create(worker, "w1");
        assert.equal(sim.getHost("w1").units.get("k0sworker")?.active, "active");
        await worker.delete(id, outs);
        assert.equal(sim.getHost("w1").units.installed, undefined);
        sim.assertInvariants();
    });
});
