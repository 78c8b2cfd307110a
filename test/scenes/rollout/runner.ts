/** Child process of `rollout.test.ts`. */
import assert from "node:assert/strict";
import { useTransport } from "../../world/sim/servers/in-memory";
import { serveCases } from "../../world/engine/forked-cases";
import { ROLLOUT_CASES } from "./cases";
import { Fleet } from "./fleet";

process.env["PULUMI_MKE_LOG"] = "normal";

serveCases((index) => {
    const { play, ...rest } = ROLLOUT_CASES[index] ?? assert.fail(`there is no case ${index}`);
    useTransport(rest.isOnWire ? "wire" : "memory");
    return Fleet.use(index + 1, {
        ...rest,
        play(fleet) {
            process.stdout.write = (text: string) => Boolean((fleet.log += text));
            return play(fleet);
        },
    });
});
