import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "mocha";
import type { RawObject } from "../../provider/model/raw-object";
import { type Simulation, startSimulation } from "../world/sim";
import { checkAndCreate, nodeInputsFor } from "../world/sim/node-inputs";
import { controller, newRun } from "../world/support/provider";

/** By DNS name or through an address translator as `host`, by its private address in `cluster.controllers`. */
describe("a controller that the program names in two ways", () => {
    let sim: Simulation;

    beforeEach(async () => {
        newRun();
        sim = await startSimulation({ speed: 30 });
        for (const index of [1, 2, 3]) sim.addHost(`c${index}`, { address: `10.77.0.1${index}` });
        sim.bootstrapController("c1");
    });

    afterEach(async () => {
        await sim.close();
    });

    async function adopt(name: string, helpers: readonly string[]): Promise<{ id: string; outs: RawObject }> {
        const controllers = helpers.map((helper) => ({
            host: sim.getHost(helper).address,
            connection: sim.connectionArgs(helper),
        }));
        const program = nodeInputsFor(sim, name, { host: name, onLastController: "reset", cluster: { controllers } });
        return checkAndCreate(controller, program);
    }

    it("is never its own helper where there are others", async () => {
        for (const name of ["c2", "c3"]) sim.addJoinedNode(name, "controller+worker");
        const { id, outs } = await adopt("c3", ["c3", "c1", "c2"]);
        const { props } = await controller.read(id, outs);
        assert.deepEqual([props?.["status"], props?.["drift"]], ["ready", []]);
        await controller.delete(id, outs);
        assert.deepEqual(sim.memberNames(), ["c1", "c2"]);
        assert.equal(sim.getHost("c3").units.installed, undefined);
        sim.assertInvariants();
    });

    it("is known for the last one, which nobody else can help", async () => {
        const { id, outs } = await adopt("c1", ["c1"]);
        await controller.delete(id, outs);
        assert.equal(sim.getHost("c1").units.installed, undefined);
    });
});
