import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { describe, it } from "mocha";
import { root } from "../support/root";
import { PLANTED } from "./planted-faults";
import { requireEdits } from "../engine/simulated-process";

describe("the faults that the soak plants", () => {
    for (const { what, edits, caughtBy } of PLANTED) {
        it(`fit the provider as it is: ${what}`, () => requireEdits(edits));
        if (caughtBy === undefined) continue;

        it(`fail a named test if the soak misses them: ${what}`, () => {
            const args = [require.resolve("mocha/bin/mocha.js"), "--no-config", "--reporter=json", "--timeout=60s"];
            args.push(
                "--require",
                join(__dirname, "plant.js"),
                "--fgrep",
                caughtBy.title,
                `dist/test/${caughtBy.file}.test.js`,
            );
            const env = { ...process.env, PLANTED_FAULT: what };
            const { stdout, stderr } = spawnSync(process.execPath, args, { cwd: root, env, encoding: "utf8" });
            assert.match(stdout, /"failures": [1-9]/, stderr);
            assert.match(stdout, /ERR_ASSERTION/);
        });
    }
});
