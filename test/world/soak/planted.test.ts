/** Checks that the planted faults stay in step with the provider. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { describe, it } from "mocha";
import { requirePatches } from "../engine/simulated-process";
import { root } from "../support/root";
import { PLANTED_FAULTS } from "./planted-faults";

describe("the soak's planted faults", () => {
    for (const { title, patches, caughtBy } of PLANTED_FAULTS) {
        it(`the patch applies to the compiled provider: ${title}`, () => requirePatches(patches));
        if (caughtBy === undefined) continue;

        it(`a unit test catches a bug that the soak misses: ${title}`, () => {
            const mocha = [require.resolve("mocha/bin/mocha.js"), "--no-config", "--reporter=json", "--timeout=60s"];
            const selection = ["--fgrep", caughtBy.title, `dist/test/${caughtBy.file}.test.js`];
            const args = [...mocha, "--require", join(__dirname, "plant.js"), ...selection];
            const env = { ...process.env, PLANTED_FAULT: title };
            const { stdout, stderr } = spawnSync(process.execPath, args, { cwd: root, env, encoding: "utf8" });
            assert.match(stdout, /"failures": [1-9]/, stderr);
            assert.match(stdout, /ERR_ASSERTION/);
        });
    }
});
