/** Child process of `bootstrap.test.ts`. */
import assert from "node:assert/strict";
import { serveCases } from "../../world/engine/forked-cases";
import { Site } from "../../world/engine/site";
import { BOOTSTRAP_CASES } from "./cases";

serveCases((index) => Site.use(index + 1, BOOTSTRAP_CASES[index]?.play ?? assert.fail(`there is no case ${index}`)));
