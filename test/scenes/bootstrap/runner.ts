/** Child process of `bootstrap.test.ts`. */
import assert from "node:assert/strict";
import { serveCases } from "../../world/engine/forked-cases";
import { BootstrapFixture } from "../../world/engine/bootstrap-fixture";
import { BOOTSTRAP_CASES } from "./cases";

serveCases((index) =>
    BootstrapFixture.use(index + 1, BOOTSTRAP_CASES[index]?.play ?? assert.fail(`there is no case ${index}`)),
);
