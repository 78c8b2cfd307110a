"use strict";

/**
 * Runs the jobs on standard input side by side, longest first, and ends with `N passed, N failed[, N skipped]`.
 * Each line is `[extra] KIND COMMAND`. The order comes from the file `durations`, which has the format of the table at the end.
 *
 * Usage: queue.cjs [SECONDS [COMMIT]]. The extra jobs form a ring, and the commit's hash selects where it starts. The first
 * few always run. The others come last, and each is skipped unless it is expected to end within SECONDS.
 */
const { spawn } = require("node:child_process");
const { once } = require("node:events");
const { readFileSync } = require("node:fs");
const { cpus } = require("node:os");
const { join } = require("node:path");
const { createInterface } = require("node:readline");

/** Many tests mostly wait, so further jobs start while the CPU is idle. A container may see idle cores that it cannot use. */
const [MIN_JOBS, MAX_JOBS] = [3, 7];
const IDLE_SHARE = 0.12;
const UNKNOWN_SECONDS = 60;
const TIME_LIMIT = "60m";
const EXTRA_UNTIL_MS = Number(process.argv[2] ?? Infinity) * 1000;
const COMMIT = process.argv[3] || "0";
/** The extra jobs that always run take about this long together, so that even a slow machine gives each its turn. */
const TURN_SECONDS = 300;

/** How each kind of job is counted. */
const KINDS = {
    /** By its summary line. A missing line or an unexplained exit code is a failure. */
    tests(succeeded, output) {
        const summary = [...output.matchAll(/^(\d+) passed, (\d+) failed(?:, (\d+) skipped)?$/gm)].at(-1);
        if (summary === undefined) return { failed: 1 };
        const [passed, failed, skipped] = summary.slice(1).map((count) => Number(count ?? 0));
        return { passed, failed: succeeded ? failed : Math.max(failed, 1), skipped };
    },
    one: (succeeded) => (succeeded ? { passed: 1 } : { failed: 1 }),
    /** It only measures, so it never counts as passed. */
    measure: (succeeded) => (succeeded ? {} : { failed: 1 }),
    /** Its result depends on a random seed. */
    report: (succeeded) => ({ isReported: !succeeded }),
};

function readJobs() {
    const table = readFileSync(join(__dirname, "durations"), "utf8").matchAll(/^ *(\d+) s +(.+)$/gm);
    const durations = new Map([...table].map(([, seconds, command]) => [command, Number(seconds)]));
    const lines = readFileSync(0, "utf8").split("\n");
    const jobs = lines
        .filter((line) => !/^(#|$)/.test(line))
        .map((line) => {
            const [, extra, kind, command] = /^(extra )?(\w+) +(.+)$/.exec(line) ?? [];
            if (!Object.hasOwn(KINDS, kind)) throw new Error(`not a job: ${line}`);
            return { kind, command, isExtra: extra !== undefined, expected: durations.get(command) ?? UNKNOWN_SECONDS };
        });
    const extras = rotate(jobs.filter(({ isExtra }) => isExtra));
    const isInTurn = (_, index) => sum(extras.slice(0, index).map(({ expected }) => expected)) < TURN_SECONDS;
    const inTurn = extras.filter(isInTurn).map((job) => ({ ...job, isExtra: false }));
    const required = [...jobs.filter(({ isExtra }) => !isExtra), ...inTurn];
    return [...required.sort((one, other) => other.expected - one.expected), ...extras.slice(inTurn.length)];
}

function rotate(jobs) {
    const start = Number.parseInt(COMMIT.slice(0, 8), 16) % jobs.length;
    return [...jobs.slice(start), ...jobs.slice(0, start)];
}

function hasTimeFor({ isExtra, expected }) {
    return !isExtra || performance.now() + expected * 1000 <= EXTRA_UNTIL_MS;
}

function announce(text) {
    console.log(`== ${new Date(performance.now()).toISOString().slice(11, 19)} ${text}`);
}

/** Prints the job's output when it ends, and the mocha reporter's `FAILED` lines at once. */
async function run({ kind, command }) {
    const start = performance.now();
    const child = spawn("timeout", ["--foreground", "--verbose", TIME_LIMIT, "bash", "-c", command], {
        stdio: ["ignore", "pipe", "pipe"],
    });
    let output = "";
    for (const input of [child.stdout, child.stderr]) {
        createInterface({ input }).on("line", (line) => {
            if (line.startsWith("FAILED ")) announce(line);
            else output += `${line}\n`;
        });
        // A process that the job has left behind may keep the pipe open.
        child.once("exit", () => setTimeout(() => input.destroy(), 5000).unref());
    }
    const [status] = await once(child, "close");
    const seconds = Math.round((performance.now() - start) / 1000);
    const counts = KINDS[kind](status === 0, output);
    const verdict = counts.failed ? "FAILED" : counts.isReported ? "reported, not counted" : "ok";
    announce(`${verdict} after ${seconds} s: ${command}`);
    process.stdout.write(output);
    return { command, seconds, verdict, output, ...counts };
}

/** Calls `action` after each interval in which the CPU had time to spare. */
function whenIdle(action) {
    const sample = () => ({ idle: sum(cpus().map(({ times }) => times.idle)) / cpus().length, at: performance.now() });
    let last = sample();
    setInterval(() => {
        const now = sample();
        if (now.idle - last.idle > IDLE_SHARE * (now.at - last.at)) action();
        last = now;
    }, 2000).unref();
}

/** Returns the results, and the extra jobs for which no time was left. */
async function runAll(waiting) {
    const started = [];
    let running = 0;
    const startUpTo = (limit) => {
        while (running < limit) {
            const next = waiting.findIndex(hasTimeFor);
            if (next < 0) return;
            const [job] = waiting.splice(next, 1);
            running += 1;
            announce(`started (${running} running, ${waiting.length} waiting): ${job.command}`);
            started.push(
                run(job).finally(() => {
                    running -= 1;
                    startUpTo(MIN_JOBS);
                }),
            );
        }
    };
    startUpTo(MIN_JOBS);
    whenIdle(() => startUpTo(Math.min(running + 1, MAX_JOBS)));
    const results = [];
    // The list grows meanwhile.
    for (const result of started) results.push(await result);
    return { results, omitted: waiting };
}

function summarize({ results, omitted }) {
    console.log("\nDurations:");
    for (const { seconds, command } of results.toSorted((one, other) => other.seconds - one.seconds))
        console.log(`${String(seconds).padStart(5)} s  ${command}`);
    if (omitted.length > 0) console.log("\nSkipped for lack of time (`.ci/run --all` runs them):");
    for (const { command } of omitted) console.log(`  ${command}`);
    for (const { verdict, command, output } of results.filter(({ verdict }) => verdict !== "ok"))
        console.log(`\n${verdict}: ${command}\n${/^ {2}\d+ failing$[^]*/m.exec(output)?.[0] ?? output.slice(-3000)}`);
    const total = (key) => sum(results.map((one) => one[key] ?? 0));
    const [passed, failed, skipped] = [total("passed"), total("failed"), total("skipped") + omitted.length];
    announce(`${results.length} jobs have ended`);
    console.log(`${passed} passed, ${failed} failed${skipped > 0 ? `, ${skipped} skipped` : ""}`);
    process.exitCode = failed === 0 ? 0 : 1;
}

function sum(numbers) {
    return numbers.reduce((total, one) => total + one, 0);
}

runAll(readJobs()).then(summarize);
