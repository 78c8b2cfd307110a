/** Tests `.ci/run` and its job queue, with stubs in place of the tools that they call. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { copyFileSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, before, beforeEach, describe, it } from "mocha";
import { skipWithout } from "../support/prerequisites";
import { root } from "../support/root";

/** `.ci/run` only checks that these tools are installed. */
const REQUIRED_TOOLS =
    "go shellcheck sshd ssh-agent puttygen sudo useradd script curl openssl busybox dash fish tcsh age jq chromium";

describe(".ci/run", () => {
    let folder: string;

    before(function () {
        skipWithout(this, "bash");
    });

    beforeEach(() => {
        folder = mkdtempSync(join(tmpdir(), "mke-ci-"));
        for (const name of ["bin", ".ci", "build", "test/world/lab"])
            mkdirSync(join(folder, name), { recursive: true });
        for (const name of [".ci/run", ".ci/queue.cjs"]) copyFileSync(join(root, name), join(folder, name));
        writeFileSync(join(folder, ".ci/durations"), "    1 s  echo short\n  900 s  echo long\n");
        writeFileSync(join(folder, "build/test-sets.cjs"), 'exports.ciJobs = () => ["tests mocha a.test.js"];');
        writeFileSync(join(folder, "test/world/lab/components.sh"), "");
        for (const name of REQUIRED_TOOLS.split(" ")) stubCommand(name, "exit 0");
        stubCommand("node", `case "$1" in dist/*) ;; *) exec "${process.execPath}" "$@" ;; esac`);
        for (const name of ["npm", "npx", "mocha"])
            stubCommand(name, `echo "${name} $*: CI=$CI"; echo '1 passed, 0 failed'`);
    });
    afterEach(() => rmSync(folder, { recursive: true }));

    function stubCommand(name: string, body: string): void {
        writeFileSync(join(folder, "bin", name), `#!/bin/sh\n${body}\n`, { mode: 0o755 });
    }

    function run(command = "bash .ci/run", input = ""): { readonly status: number | null; readonly lines: string[] } {
        const env = { PATH: `${join(folder, "bin")}:/usr/bin:/bin`, HOME: folder };
        const { status, stdout } = spawnSync("sh", ["-c", command], { cwd: folder, env, input, encoding: "utf8" });
        return { status, lines: stdout.trim().split("\n") };
    }

    const queue = (...jobs: readonly string[]) => run("node .ci/queue.cjs", jobs.join("\n"));

    it("runs npm test and the other test files with CI set, and prints their durations", () => {
        const { status, lines } = run();
        assert.equal(status, 0);
        for (const line of [
            /^npm test.*: CI=true$/m,
            /^mocha a.test.js: CI=true$/m,
            /^ +\d+ s {2}mocha a.test.js$/m,
            /\n\d\d passed, 0 failed$/,
        ])
            assert.match(lines.join("\n"), line);
    });

    for (const script of ["test", "run check", "run demo", "run bench", "run -s soak"]) {
        it(`fails if npm ${script} fails`, () => {
            stubCommand("npm", `echo '1 passed, 0 failed'; case "$*" in "${script}"*) exit 1 ;; esac`);
            assert.equal(run().status, 1);
        });
    }

    // A job is "KIND COMMAND". `tests` counts the command's summary line, and `one` counts as one test. `measure`
    // counts only if it fails, and `report` never counts. A job that passes is added to each case.
    for (const [job, last, status] of [
        ["tests echo '9 passed, 0 failed, 7 skipped'", "10 passed, 0 failed, 7 skipped", 0],
        ["tests echo '9 passed, 2 failed'; exit 1", "10 passed, 2 failed", 1],
        ["tests echo '9 passed, 0 failed'; exit 1", "10 passed, 1 failed", 1],
        ["tests echo oops", "1 passed, 1 failed", 1],
        ["one false", "1 passed, 1 failed", 1],
        ["measure true", "1 passed, 0 failed", 0],
        ["measure false", "1 passed, 1 failed", 1],
        ["report true", "1 passed, 0 failed", 0],
        ["report false", "1 passed, 0 failed", 0],
        ["unknown true", "", 1],
    ] as const) {
        it(`reports the totals and the exit status for the job "${job}"`, () => {
            const result = queue(job, "one true");
            assert.deepEqual([result.lines.at(-1), result.status], [last, status]);
        });
    }

    it("starts the longest jobs first", () => {
        const { lines } = queue("one echo short", "one echo new", "one echo long");
        assert.deepEqual(
            lines.flatMap((line) => /started .*: echo (\w+)/.exec(line)?.[1] ?? []),
            ["long", "new", "short"],
        );
    });

    it("prints a failed test while its job is running", () => {
        const job =
            "one echo FAILED early >&2; for _ in {1..600}; do grep -q 'early$' log && exit; sleep 0.1; done; false";
        assert.equal(run("node .ci/queue.cjs >log", job).status, 0);
    });

    it("starts no job if the build fails", () => {
        stubCommand("npm", '[ "$*" != "run build" ] || exit 3');
        const { status, lines } = run();
        assert.deepEqual([status, lines.some((line) => line.includes("npm test"))], [3, false]);
    });

    it("fails if the test files cannot be listed", () => {
        rmSync(join(folder, "build/test-sets.cjs"));
        assert.equal(run().status, 1);
    });
});
