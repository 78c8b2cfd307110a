/** Child process of `control-plane.test.ts`. */
import assert from "node:assert/strict";
import { serveCases } from "../../world/engine/forked-cases";
import { withSimulation } from "../../world/engine/setup";
import { CONTROL_PLANE_CASES } from "./control-plane-cases";
import { ControlPlaneSite } from "./control-plane-site";

const MACHINES = ["c1", "c2", "c3", "c4", "c5"];

serveCases(async (index) => {
    const { controllers, play } = CONTROL_PLANE_CASES[index] ?? assert.fail(`there is no case ${index}`);
    await withSimulation({ seed: index + 1 }, async (sim, stack) => {
        MACHINES.forEach((name, at) => sim.addHost(name, { address: `10.91.${index}.${11 + at}` }));
        sim.bootstrapController("c1");
        for (const name of MACHINES.slice(1, controllers)) sim.addJoinedNode(name, "controller+worker");
        await play(new ControlPlaneSite(sim, stack));
    });
});
