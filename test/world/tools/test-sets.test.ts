/** Tests how the Mocha configurations divide the test files between the npm scripts. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { describe, it } from "mocha";
import { root } from "../support/root";

interface MochaConfig {
    readonly spec: readonly string[];
    readonly grep: string;
    readonly invert: boolean;
}

describe("test sets", () => {
    it("runs the tests that `npm test` excludes by tag in `npm run test:long`", () => {
        const [standard, long] = [loadConfig(".mocharc.cjs"), loadConfig("build/long.mocharc.cjs")];
        assert.deepEqual([standard.invert, long.invert, standard.grep], [true, false, long.grep]);
        const integration = loadConfig("build/integration.mocharc.cjs");
        assert.deepEqual([integration.invert, integration.grep], [true, long.grep]);
        const withLong = [...standard.spec, ...integration.spec].filter((file) =>
            readFileSync(join(root, file), "utf8").includes(standard.grep),
        );
        // These two files import the titles of their long tests from other modules.
        const indirect = ["dist/test/scenes/bootstrap/bootstrap.test.js", "dist/test/adapters/host/probe.test.js"];
        assert.deepEqual(
            [...withLong, ...indirect].filter((file) => !long.spec.includes(file)),
            [],
        );
        assert.equal(new Set(long.spec).size, long.spec.length);
    });

    it("creates a CI job for each file of the integration and long tests", () => {
        const { ciJobs } = createRequire(__filename)(join(root, "build/test-sets.cjs")) as { ciJobs: () => string[] };
        const files = ["integration", "long"].flatMap((set) => loadConfig(`build/${set}.mocharc.cjs`).spec);
        assert.deepEqual(new Set(ciJobs().map((job) => job.split(" ")[2])), new Set(files));
    });

    it("assigns each test file to exactly one set, except for the lab and package tests", () => {
        const spec = [".mocharc.cjs", "build/integration.mocharc.cjs"].flatMap((file) => loadConfig(file).spec);
        const all = readdirSync(join(root, "test"), { recursive: true, encoding: "utf8" })
            .filter((name) => name.endsWith(".test.ts") && !/^(world\/lab|scenes\/package)\//.test(name))
            .map((name) => `dist/test/${name.replace(/ts$/, "js")}`);
        assert.deepEqual(spec.sort(), all.sort());
    });

    it("runs every fast file in `npm test`", () => {
        const { spec } = loadConfig(".mocharc.cjs");
        assert.deepEqual(
            loadConfig("build/fast.mocharc.cjs").spec.filter((file) => !spec.includes(file)),
            [],
        );
    });

    it("classifies a file as fast only if it needs no simulation, engine or prerequisite", () => {
        const { spec, invert } = loadConfig("build/fast.mocharc.cjs");
        assert.equal(invert, true);
        for (const [file, isFast] of [
            ["lock/lock", true],
            ["decide/plans/quorum", true],
            ["scenes/matrix/matrix", false],
            ["scenes/e2e/engine", false],
            ["adapters/ssh/connection", false],
            ["provider/dynamic-provider", false],
        ] as const) {
            assert.equal(spec.includes(`dist/test/${file}.test.js`), isFast, file);
        }
    });
});

/** Loads a Mocha configuration as if the command line named no test files. */
function loadConfig(file: string): MochaConfig {
    const { argv } = process;
    process.argv = argv.slice(0, 2);
    try {
        const path = join(root, file);
        Reflect.deleteProperty(require.cache, path);
        // eslint-disable-next-line @typescript-eslint/no-require-imports
        return require(path) as MochaConfig;
    } finally {
        process.argv = argv;
    }
}
