/** Child process of `advice.test.ts`. */
import assert from "node:assert/strict";
import { withSimulation } from "../../world/engine/setup";
import { serveCases } from "../../world/engine/forked-cases";
import { CASES } from "./cases";
import { Operator } from "./operator";

const MACHINES = ["c1", "c2", "c3", "c4", "w1", "w2"];

async function run(index: number): Promise<void> {
    const { topic, running = [], config, version, play } = CASES[index] ?? assert.fail(`there is no case ${index}`);
    await withSimulation({ seed: index + 1 }, async (sim, stack) => {
        MACHINES.forEach((name, at) =>
            sim.addHost(name, { address: `10.90.${index}.${11 + at}`, ...(version !== undefined && { k0s: version }) }),
        );
        sim.bootstrapController("c1", config);
        for (const name of running) sim.addJoinedNode(name, name.startsWith("w") ? "worker" : "controller+worker");
        const operator = new Operator(sim, stack, topic, new Set(["c1", ...running]));
        await play(operator, sim);
        await operator.expectConvergence();
    });
}

serveCases(run);
