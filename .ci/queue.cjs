"use strict";

/**
 * Runs the jobs on standard input, a fixed number at a time, longest first, and ends with `N passed, N failed[, N skipped]`.
 * Each line is `KIND COMMAND`. The order comes from the file `durations`, which has the format of the table at the end.
 */
const { spawn } = require("node:child_process");
const { once } = require("node:events");
const { readFileSync } = require("node:fs");
const { join } = require("node:path");
const { createInterface } = require("node:readline");

/** Twice the cores of a small CI machine, because many tests mostly wait. */
const PARALLEL_JOBS = 4;
const UNKNOWN_SECONDS = 60;
const TIME_LIMIT = "60m";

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
};

function readJobs() {
    const table = readFileSync(join(__dirname, "durations"), "utf8").matchAll(/^ *(\d+) s +(.+)$/gm);
    const durations = new Map([...table].map(([, seconds, command]) => [keyOf(command), Number(seconds)]));
    const lines = readFileSync(0, "utf8").split("\n");
    const jobs = lines
        .filter((line) => !/^(#|$)/.test(line))
        .map((line) => {
            const [, kind, command] = /^(\w+) +(.+)$/.exec(line) ?? [];
            if (!Object.hasOwn(KINDS, kind)) throw new Error(`not a job: ${line}`);
            return { kind, command, expected: durations.get(keyOf(command)) ?? UNKNOWN_SECONDS };
        });
    return jobs.sort((one, other) => other.expected - one.expected);
}

/** A batch of test files is known by its first file, so that it keeps its duration when a file is added. */
function keyOf(command) {
    return command.replace(/(\.test\.js)( \S+\.test\.js)+/, "$1");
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
    const verdict = counts.failed ? "FAILED" : "ok";
    announce(`${verdict} after ${seconds} s: ${command}`);
    process.stdout.write(output);
    return { command, seconds, verdict, output, ...counts };
}

async function runAll(waiting) {
    const results = [];
    const work = async () => {
        while (waiting.length > 0) {
            const job = waiting.shift();
            announce(`started (${waiting.length} waiting): ${job.command}`);
            results.push(await run(job));
        }
    };
    await Promise.all(Array.from({ length: PARALLEL_JOBS }, work));
    return results;
}

function summarize(results) {
    console.log("\nDurations:");
    for (const { seconds, command } of results.toSorted((one, other) => other.seconds - one.seconds))
        console.log(`${String(seconds).padStart(5)} s  ${keyOf(command)}`);
    for (const { verdict, command, output } of results.filter(({ verdict }) => verdict !== "ok"))
        console.log(`\n${verdict}: ${command}\n${/^ {2}\d+ failing$[^]*/m.exec(output)?.[0] ?? output.slice(-3000)}`);
    const total = (key) => sum(results.map((one) => one[key] ?? 0));
    const [passed, failed, skipped] = [total("passed"), total("failed"), total("skipped")];
    announce(`${results.length} jobs have ended`);
    console.log(`${passed} passed, ${failed} failed${skipped > 0 ? `, ${skipped} skipped` : ""}`);
    process.exitCode = failed === 0 ? 0 : 1;
}

function sum(numbers) {
    return numbers.reduce((total, one) => total + one, 0);
}

runAll(readJobs()).then(summarize);
