/** Tests how the Mocha configurations divide the test files between the npm scripts. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { before, describe, it } from "mocha";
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

    before(() => {
        standard = loadConfig(".mocharc.cjs");
        fast = loadConfig("build/fast.mocharc.cjs");
        integration = loadConfig("build/integration.mocharc.cjs");
        long = loadConfig("build/long.mocharc.cjs");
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

    it("have a required CI job for each file of the integration and long tests", () => {
        const { ciJobs } = requireFromRoot("./build/test-sets.cjs") as { ciJobs: () => string[] };
        const jobFiles = ciJobs().flatMap((job) => (job.startsWith("tests ") ? (job.match(/dist\S+/g) ?? []) : []));
        assert.deepEqual(jobFiles.sort(), [...new Set([...integration.spec, ...long.spec])].sort());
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
    });
});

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
