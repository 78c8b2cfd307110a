/** Tests how the Mocha configurations divide the test files between the npm scripts. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { before, describe, it } from "mocha";
import { runsInMemory } from "../support/in-memory-files";
import { root } from "../support/root";

const requireFromRoot = createRequire(join(root, "package.json"));

interface MochaConfig {
    readonly spec: readonly string[];
    /** The tag of the long tests. `invert` excludes the tests with that tag instead of selecting them. */
    readonly grep: string;
    readonly invert: boolean;
}

describe("the test sets", () => {
    let standard: MochaConfig, fast: MochaConfig, integration: MochaConfig, long: MochaConfig;
    let jobs: string[];

    before(() => {
        standard = loadConfig(".mocharc.cjs");
        fast = loadConfig("build/fast.mocharc.cjs");
        integration = loadConfig("build/integration.mocharc.cjs");
        long = loadConfig("build/long.mocharc.cjs");
        jobs = (requireFromRoot("./build/test-sets.cjs") as { ciJobs: () => string[] }).ciJobs();
    });

    it("run the tests that `npm test` excludes by tag in `npm run test:long`", () => {
        assert.equal(long.invert, false);
        for (const { grep, invert } of [standard, integration])
            assert.deepEqual({ grep, invert }, { grep: long.grep, invert: true });
        const hasTag = (file: string) => readFileSync(join(root, file), "utf8").includes(long.grep);
        const taggedFiles = [...standard.spec, ...integration.spec].filter(hasTag);
        // These two files import the titles of their long tests from other modules.
        taggedFiles.push("dist/test/scenes/bootstrap/bootstrap.test.js", "dist/test/adapters/host/probe.test.js");
        for (const file of taggedFiles) assert.ok(long.spec.includes(file), `npm run test:long omits ${file}`);
        assert.equal(new Set(long.spec).size, long.spec.length, "npm run test:long lists a file twice");
    });

    it("have exactly one CI job for each test that `npm test` leaves out", () => {
        const countJobs = (file: string, otherFilter: RegExp): number =>
            jobs.filter((job) => filesOf(job).includes(file) && !otherFilter.test(job)).length;
        // The other shards divide what shard 0 leaves.
        for (const file of integration.spec)
            for (const part of ["only", "rest"])
                assert.equal(countJobs(file, new RegExp(`SHARD=[1-9]|SAMPLE=${part}|-g \\S+$`)), 1, file);
        for (const file of long.spec) assert.equal(countJobs(file, /SHARD=[1-9]|--invert$/), 1, file);
        for (const file of standard.spec) assert.equal(countJobs(file, /-g \S+$/), 0, file);
        const unknown = jobs.flatMap(filesOf).filter((file) => ![...integration.spec, ...long.spec].includes(file));
        assert.deepEqual(unknown, []);
    });

    it("never mix transports in a CI job, which would put all of its files on the slower one", () => {
        const transportsOf = (job: string) => filesOf(job).map((file) => runsInMemory(file.replace("dist/test/", "")));
        assert.deepEqual(
            jobs.filter((job) => new Set(transportsOf(job)).size > 1),
            [],
        );
    });

    it("assign each test file to exactly one set, except for the lab and package tests", () => {
        const allFiles = readdirSync(join(root, "test"), { recursive: true, encoding: "utf8" })
            .filter((name) => name.endsWith(".test.ts") && !/^(world\/lab|scenes\/package)\//.test(name))
            .map((name) => `dist/test/${name.replace(/ts$/, "js")}`);
        assert.deepEqual([...standard.spec, ...integration.spec].sort(), allFiles.sort());
    });

    it("run every fast file in `npm test`", () => {
        for (const file of fast.spec) assert.ok(standard.spec.includes(file), `npm test omits ${file}`);
    });

    it("classify a file as fast only if it needs no simulation, engine or prerequisite", () => {
        const isFast = (name: string) => fast.spec.includes(`dist/test/${name}.test.js`);
        assert.equal(fast.invert, true);
        for (const name of ["lock/lock", "decide/etcd/quorum"]) assert.ok(isFast(name), `${name} must be fast`);
        const slowFiles = [
            "scenes/matrix/matrix",
            "scenes/e2e/engine",
            "adapters/ssh/connection",
            "provider/dynamic-provider",
        ];
        assert.deepEqual(slowFiles.filter(isFast), []);
        const needsMore = /world\/(sim|support\/(engine|dynamic-provider|prerequisites))"/;
        const misfiled = fast.spec.filter((file) => needsMore.test(readFileSync(join(root, file), "utf8")));
        assert.deepEqual(misfiled, []);
    });

    it("leave the scenes of a folder `slow` to `.ci/run --all`, and no other file", () => {
        const shortFiles = jobs.filter((job) => !job.startsWith("extra ")).flatMap(filesOf);
        const slowFiles = integration.spec.filter((file) => file.includes("/slow/"));
        assert.ok(slowFiles.length > 0);
        assert.deepEqual(
            integration.spec.filter((file) => !shortFiles.includes(file)),
            slowFiles,
        );
    });
});

function filesOf(job: string): string[] {
    return job.match(/dist\S+/g) ?? [];
}

/** Loads a Mocha configuration as if the command line named no test files. */
function loadConfig(file: string): MochaConfig {
    const { argv } = process;
    process.argv = argv.slice(0, 2);
    try {
        const path = join(root, file);
        Reflect.deleteProperty(require.cache, path);
        return requireFromRoot(path) as MochaConfig;
    } finally {
        process.argv = argv;
    }
}
