/** What must stay in `.ci/run` when slow tests move to `.ci/run --all`. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { before, describe, it } from "mocha";
import { skipWithout } from "../world/support/prerequisites";
import { root } from "../world/support/root";
import { COMMANDS } from "./commands";
import { ROWS } from "./safety-index";

/** Prints the file and the title of each test in the files on its command line, as the last line. */
const LIST_TESTS = `
    const mocha = new (require("mocha").Mocha)();
    const tests = [];
    mocha.files = process.argv.slice(1);
    mocha.loadFiles();
    mocha.suite.eachTest((test) => tests.push({ file: test.file, title: test.fullTitle() }));
    process.stdout.write("\\n" + JSON.stringify(tests), () => process.exit());`;
/** Written with an escape, because a file that contains the tag gets a CI job for its long tests. */
const LONG = "\x40long";

const run = (program: string, ...args: string[]): string[] =>
    execFileSync(program, args, { cwd: root, encoding: "utf8", maxBuffer: 2 ** 26 })
        .trim()
        .split("\n");
const builtFile = (name: string): string => `dist/test/${name.replace(/ts$/, "js")}`;

function listShortTests(files: readonly string[]): { readonly file: string; readonly title: string }[] {
    const json = run(process.execPath, "-e", LIST_TESTS, ...files).at(-1) ?? "";
    return (JSON.parse(json) as { file: string; title: string }[]).filter(({ title }) => !title.includes(LONG));
}

describe("the short list of .ci/run", () => {
    let jobs: string[];

    before(function () {
        skipWithout(this, "bash");
        jobs = run("bash", ".ci/run", "--list");
    });

    it("has a main test of each safety rule", () => {
        const inNpmTest = run(process.execPath, "-p", 'require("./.mocharc.cjs").spec.join("\\n")');
        const shortFiles = new Set([...inNpmTest, ...jobs.flatMap((job) => job.split(" "))]);
        const mainFiles = ROWS.flatMap(({ files }) => files.map(builtFile)).filter((file) => shortFiles.has(file));
        const tested = new Set(listShortTests([...new Set(mainFiles)]).map(({ file }) => file));
        const isTested = (name: string): boolean => tested.has(join(root, builtFile(name)));
        assert.deepEqual(
            ROWS.filter(({ files }) => !files.some(isTested)),
            [],
        );
    });

    it("runs each command of the README that needs no machines", () => {
        for (const [command, trial] of COMMANDS["README.md"] ?? assert.fail("the README has no commands")) {
            if ("cannot" in trial) continue;
            const isInstall = trial.file === "test/scenes/package/package.test.ts";
            const words = isInstall ? "TEST_SHARD=0/6 npm run test:package" : trial.words;
            assert.ok(
                jobs.some((job) => job.includes(words)),
                `no job runs ${command}`,
            );
        }
        const packageTests = listShortTests([builtFile("scenes/package/package.test.ts")]);
        assert.ok(packageTests.some(({ title }) => title.includes("is installed from a git URL")));
    });
});
