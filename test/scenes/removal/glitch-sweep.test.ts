/** The samples of the glitch sweep that CI plays. Its output has the arguments that replay a violation. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { describe, it } from "mocha";

const SWEEP = require.resolve("../../world/soak/glitches/run");

function sweep(...args: string[]): string {
    const { status, stdout, stderr } = spawnSync(process.execPath, [...process.execArgv, SWEEP, ...args], {
        encoding: "utf8",
    });
    assert.equal(status, 0, stdout + stderr);
    return stdout;
}

describe("the glitch sweep", function () {
    this.timeout("20m");

    it("finds no guard that a glitch weakens, in one trial of each", () => {
        assert.match(sweep("--seed", "1", "--samples", "1"), /^[1-9]\d* trials, 0 failed/m);
    });

    it("finds no guard that a glitch weakens, in six trials of each @long", () => {
        assert.match(sweep("--seed", "1", "--samples", "6"), /^[1-9]\d* trials, 0 failed/m);
    });

    it("finds each planted bug @long", () => {
        assert.match(sweep("--planted"), /^found /m);
    });
});
