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
        for (const name of ["bin", ".ci", "build", "test/world/lab", "test/world/tools"])
            mkdirSync(join(folder, name), { recursive: true });
        for (const name of [".ci/run", ".ci/queue.cjs"]) copyFileSync(join(root, name), join(folder, name));
        writeFileSync(join(folder, ".ci/durations"), "    1 s  echo short\n  900 s  echo long\n");
        writeFileSync(
            join(folder, "build/test-sets.cjs"),
            'exports.ciJobs = () => ["tests mocha a.test.js", "extra tests mocha b.test.js"];',
        );
        writeFileSync(join(folder, "test/world/lab/components.sh"), "");
        writeFileSync(join(folder, "test/world/tools/build-pulumi.sh"), "echo building Pulumi");
        for (const name of REQUIRED_TOOLS.split(" ")) stubCommand(name, "exit 0");
        // Node.js is real, except that compiled scripts are skipped.
        stubCommand("node", `case "$1" in dist/*) ;; *) exec "${process.execPath}" "$@" ;; esac`);
        for (const name of ["npm", "npx", "mocha"])
            stubCommand(name, `echo "${name} $*: CI=$CI"; echo '1 passed, 0 failed'`);
    });
    afterEach(() => rmSync(folder, { recursive: true }));

    function stubCommand(name: string, body: string): void {
        writeFileSync(join(folder, "bin", name), `#!/bin/sh\n${body}\n`, { mode: 0o755 });
    }

    function run(command = "bash .ci/run", input = "") {
        const env = { PATH: `${join(folder, "bin")}:/usr/bin:/bin`, HOME: folder };
        const { status, stdout } = spawnSync("sh", ["-c", command], { cwd: folder, env, input, encoding: "utf8" });
        return { status, output: stdout.trim() };
    }

    const runQueue = (...jobs: readonly string[]) => run("node .ci/queue.cjs", jobs.join("\n"));

    it("runs npm test and the other test files with CI set, and prints their durations", () => {
        const { status, output } = run();
        assert.equal(status, 0);
        assert.match(output, /^npm test.*: CI=true$/m);
        assert.match(output, /^mocha a.test.js: CI=true$/m);
        assert.match(output, /^ +\d+ s {2}mocha a.test.js$/m);
        assert.match(output, /\n\d\d passed, 0 failed$/);
    });

    for (const script of ["test", "run check", "run demo", "run bench", "run -s soak"]) {
        it(`fails if npm ${script} fails`, () => {
            stubCommand("npm", `echo '1 passed, 0 failed'; case "$*" in "${script}"*) exit 1 ;; esac`);
            assert.equal(run().status, 1);
        });
    }

    // A job is "KIND COMMAND". The kind `tests` counts the command's summary line, and the kind `one` counts as one
    // test. `measure` counts only if it fails. A job that passes is added to each case.
    for (const [job, totals, status] of [
        ["tests echo '9 passed, 0 failed, 7 skipped'", "10 passed, 0 failed, 7 skipped", 0],
        ["tests echo '9 passed, 2 failed'; exit 1", "10 passed, 2 failed", 1],
        ["tests echo '9 passed, 0 failed'; exit 1", "10 passed, 1 failed", 1],
        ["tests echo oops", "1 passed, 1 failed", 1],
        ["one false", "1 passed, 1 failed", 1],
        ["measure true", "1 passed, 0 failed", 0],
        ["measure false", "1 passed, 1 failed", 1],
        ["unknown true", "", 1],
    ] as const) {
        it(`reports the totals and the exit status for the job "${job}"`, () => {
            const result = runQueue(job, "one true");
            assert.equal(result.output.split("\n").at(-1), totals);
            assert.equal(result.status, status);
        });
    }

    it("starts the longest jobs first, and assumes a medium duration for a new job", () => {
        const { output } = runQueue("one echo short", "one echo new", "one echo long");
        const startOrder = [...output.matchAll(/started .*: echo (\w+)/g)].map(([, name]) => name);
        assert.deepEqual(startOrder, ["long", "new", "short"]);
    });

    it("remembers the duration of a batch that has gained a file", () => {
        writeFileSync(join(folder, ".ci/durations"), "  900 s  echo a.test.js -i\n");
        const { output } = runQueue("one echo new", "one echo a.test.js b.test.js -i");
        assert.match(output, /^.*started .*: echo a.test.js b.test.js -i\n/);
    });

    it("runs four jobs at a time", () => {
        const { output } = runQueue(...Array.from({ length: 6 }, () => "one true"));
        const events = [...output.matchAll(/^== \S+ (started|ok)/gm)].map(([, event = ""]) => event.charAt(0));
        assert.equal(events.join(""), "ssssososoooo");
    });

    for (const flag of ["", "--all"]) {
        it(`runs exactly the jobs that ${flag} --list prints, however slow the start was`, () => {
            const listed = run(`bash .ci/run ${flag} --list`).output.split("\n");
            // Bash continues to count from an inherited value of SECONDS.
            const started = run(`SECONDS=36000 bash .ci/run ${flag}`).output.match(/(?<=started \(.*?\): ).*/g);
            assert.deepEqual(started?.sort(), listed.map((job) => job.replace(/^\w+ /, "")).sort());
        });
    }

    it("adds the extra jobs to the short list with --all, and has no random seed", () => {
        const short = run("bash .ci/run --list").output.split("\n");
        const all = run("bash .ci/run --list --all").output.split("\n");
        assert.deepEqual(
            all.filter((job) => short.includes(job)),
            short,
        );
        assert.deepEqual(
            [short, all].map((jobs) => jobs.includes("tests mocha b.test.js")),
            [false, true],
        );
        assert.deepEqual(
            all.filter((job) => /RANDOM|soak(?!.*--(seed \d|planted))/.test(job)),
            [],
        );
    });

    it("builds the Pulumi CLI only on a machine that has none", () => {
        assert.match(run().output, /building Pulumi/);
        stubCommand("pulumi", "exit 0");
        assert.doesNotMatch(run().output, /building Pulumi/);
    });

    it("starts no job if the Pulumi CLI, which is built in the background, cannot be built", () => {
        writeFileSync(join(folder, "test/world/tools/build-pulumi.sh"), "[ -e tried ] || { touch tried; exit 1; }");
        const { status, output } = run();
        assert.equal(status, 1);
        assert.doesNotMatch(output, /started/);
    });

    it("prints a failed test while its job is running", () => {
        // The job succeeds only if its own message appears in the queue's output within a minute.
        const job =
            "one echo FAILED early >&2; for _ in {1..600}; do grep -q 'early$' log && exit; sleep 0.1; done; false";
        assert.equal(run("node .ci/queue.cjs >log", job).status, 0);
    });

    it("starts no job if the build fails", () => {
        stubCommand("npm", '[ "$*" != "run build" ] || exit 3');
        const { status, output } = run();
        assert.equal(status, 3);
        assert.doesNotMatch(output, /npm test/);
    });

    it("starts no job if the servers, which are built in the background, fail later than the build", () => {
        writeFileSync(join(folder, "test/world/lab/components.sh"), "sleep 0.5; exit 1");
        const { status, output } = run();
        assert.equal(status, 1);
        assert.doesNotMatch(output, /started/);
    });

    it("fails if the test files cannot be listed", () => {
        rmSync(join(folder, "build/test-sets.cjs"));
        assert.equal(run().status, 1);
        assert.equal(run("bash .ci/run --list").status, 1);
    });
});
