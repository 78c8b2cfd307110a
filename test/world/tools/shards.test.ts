import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "mocha";

// The tag is written with an escape, because a file that contains it gets a CI job for its long tests.
const SUITE = String.raw`
    const run = (name, tag = "") => it(name + tag, () => void process.stderr.write(name));
    describe("mixed", () => { run("a"); run("b", " \x40long"); run("c", " \x40long"); });
    describe("\x40long", () => describe("nested", () => { run("d"); run("e"); }));`;

describe("TEST_SHARD", () => {
    let folder: string;
    before(() => {
        folder = mkdtempSync(join(tmpdir(), "mke-shards-"));
        writeFileSync(join(folder, "suite.js"), SUITE);
        writeFileSync(join(folder, "long.js"), SUITE.replace('run("a");', ""));
        writeFileSync(join(folder, "short.js"), SUITE.replaceAll(String.raw`\x40long`, ""));
    });
    after(() => rmSync(folder, { recursive: true }));

    function run(TEST_SHARD: string | undefined, file = "suite.js", TEST_SAMPLE?: string) {
        const args = [require.resolve("mocha/bin/mocha.js"), "-r", join(__dirname, "../support/shards.js")];
        return spawnSync(process.execPath, [...args, file], {
            cwd: folder,
            env: { TEST_SHARD, TEST_SAMPLE },
            encoding: "utf8",
        });
    }

    it("puts each test in exactly one shard", () => {
        const ran = [undefined, "0/3", "1/3", "2/3", "3/3"].map((shard) => run(shard).stderr);
        assert.deepEqual(ran, ["abcde", "a", "be", "c", "d"]);
    });

    it("requires the first test of a file that has only long tests", () => {
        const ran = ["0/2", "1/2", "2/2"].map((shard) => run(shard, "long.js").stderr);
        assert.deepEqual(ran, ["b", "ce", "d"]);
    });

    it("divides the tests that are not long between a sample and the rest", () => {
        const ran = ["only", "rest"].map((part) => run(undefined, "short.js", part).stderr);
        assert.deepEqual(ran, ["ae", "bcd"]);
        assert.equal(run(undefined, "suite.js", "only").stderr, "a");
    });

    it("rejects a shard that does not exist", () => {
        assert.match(run("4/3").stdout, /TEST_SHARD must be a fraction/);
    });
});
