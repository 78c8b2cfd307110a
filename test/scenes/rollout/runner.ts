/** Child process of `rollout.test.ts`. */
import assert from "node:assert/strict";
import { useTransport } from "../../world/sim/servers/in-memory";
import { serveCases } from "../../world/engine/forked-cases";
import { withSimulation } from "../../world/engine/setup";
import { ROLLOUT_CASES } from "./cases";
import { Fleet } from "../../world/engine/fleet";

process.env["PULUMI_MKE_LOG"] = "normal";

serveCases((index) => {
    const { play, ...rest } = ROLLOUT_CASES[index] ?? assert.fail(`there is no case ${index}`);
    useTransport(rest.isOnWire ? "wire" : "memory");
    const seed = index + 1;
    return withSimulation({ seed }, async (sim, stack) => {
        const fleet = await Fleet.adopt(sim, stack, rest, seed);
        process.stdout.write = (text: string) => Boolean((fleet.log += text));
        await play(fleet);
    });
});
