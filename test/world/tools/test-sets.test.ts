import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { describe, it } from "mocha";
import { root } from "../support/root";

interface Run {
    readonly spec: readonly string[];
    readonly grep: string;
    readonly invert: boolean;
}

describe("the sets of tests", () => {
    it("are one whole: what `npm test` leaves out by name is what `npm run test:long` picks by name", () => {
        const [usual, long] = [runOf(".mocharc.cjs"), runOf("build/long.mocharc.cjs")];
        assert.deepEqual([usual.invert, long.invert, usual.grep], [true, false, long.grep]);
        const integration = runOf("build/integration.mocharc.cjs");
        assert.deepEqual([integration.invert, integration.grep], [true, long.grep]);
        const withLong = [...usual.spec, ...integration.spec].filter((file) =>
            readFileSync(join(root, file), "utf8").includes(usual.grep),
        );
        // These two get the names of their long tests from files that they load.
        const indirect = ["dist/test/scenes/bootstrap/bootstrap.test.js", "dist/test/adapters/host/probe.test.js"];
        assert.deepEqual(
            [...withLong, ...indirect].filter((file) => !long.spec.includes(file)),
            [],
        );
        assert.equal(new Set(long.spec).size, long.spec.length);
    });

    it("give CI a job for each file of the integration and long tests", () => {
        const { ciJobs } = createRequire(__filename)(join(root, "build/test-sets.cjs")) as { ciJobs: () => string[] };
        const files = ["integration", "long"].flatMap((set) => runOf(`build/${set}.mocharc.cjs`).spec);
        assert.deepEqual(new Set(ciJobs().map((job) => job.split(" ")[2])), new Set(files));
    });

    it("hold no file that belongs to a command of its own, and each of the others once", () => {
        const spec = [".mocharc.cjs", "build/integration.mocharc.cjs"].flatMap((file) => runOf(file).spec);
        const all = readdirSync(join(root, "test"), { recursive: true, encoding: "utf8" })
            .filter((name) => name.endsWith(".test.ts") && !/^(world\/lab|scenes\/package)\//.test(name))
            .map((name) => `dist/test/${name.replace(/ts$/, "js")}`);
        assert.deepEqual(spec.sort(), all.sort());
    });

    it("run every fast file in `npm test`", () => {
        const { spec } = runOf(".mocharc.cjs");
        assert.deepEqual(
            runOf("build/fast.mocharc.cjs").spec.filter((file) => !spec.includes(file)),
            [],
        );
    });

    it("call fast what loads neither simulation nor engine, nor asks what the machine has", () => {
        const { spec, invert } = runOf("build/fast.mocharc.cjs");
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

/** As mocha reads it where nothing is named on its command line. */
function runOf(file: string): Run {
    const { argv } = process;
    process.argv = argv.slice(0, 2);
    try {
        const path = join(root, file);
        Reflect.deleteProperty(require.cache, path);
        // eslint-disable-next-line @typescript-eslint/no-require-imports
        return require(path) as Run;
    } finally {
        process.argv = argv;
    }
}
