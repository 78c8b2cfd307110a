/** Child process of `restore.test.ts`. */
import assert from "node:assert/strict";
import { serveCases } from "../../world/engine/forked-cases";
import { BootstrapFixture } from "../../world/engine/bootstrap-fixture";
import { RESTORE_CASES } from "./cases";
import { Recovery } from "./recovery";

serveCases((index) =>
    BootstrapFixture.use(index + 1, (site) =>
        Recovery.use(site, RESTORE_CASES[index]?.play ?? assert.fail(`there is no case ${index}`)),
    ),
);
