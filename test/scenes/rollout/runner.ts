/** Child process of `rollout.test.ts`. */
import assert from "node:assert/strict";
import { serveCases } from "../../world/soak/forked";
import { ROLLOUT_CASES } from "./cases";
import { Fleet } from "./fleet";

serveCases((index) => Fleet.use(index + 1, ROLLOUT_CASES[index] ?? assert.fail(`there is no case ${index}`)));
