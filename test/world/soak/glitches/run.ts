/** The command line of the glitch sweep, which exits 1 on a violation. docs/development/reliability.md has the options. */
import { parseArgs } from "node:util";
import { useVirtualTime } from "../../engine/virtual-time";
import { TrialRandom } from "../random";
import { describeRequest, drawGlitch, formatGlitch, listFailedReads, parseGlitch } from "./cases";
import { SITUATIONS } from "./guards";
import { PLANTED_BUGS, type PlantedBug } from "./planted";
import { type Glitch, isBrief, play, type PlayedSituation, type Trial, violationsOf } from "./trial";

const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
        seed: { type: "string", default: "1" },
        samples: { type: "string", default: "1" },
        reads: { type: "string" },
        glitch: { type: "string" },
        list: { type: "boolean", default: false },
        hardened: { type: "boolean", default: false },
        planted: { type: "boolean", default: false },
    },
});

/** A planted bug counts as missed after this many trials. */
const PLANTED_TRIALS = 10;

const totals = { trials: 0, failed: 0, brief: 0, finished: 0 };

const print = (text: string): void => void process.stdout.write(`${text}\n`);
const summarize = (text: string): string => text.replaceAll("\n", " | ").slice(0, 400);

function situationOf(name: string): PlayedSituation {
    const situation = SITUATIONS[name];
    if (situation === undefined) throw new Error(`a situation must be one of ${Object.keys(SITUATIONS).join(", ")}`);
    return { ...situation, isHardened: values.hardened };
}

function parseCount(text: string): number {
    if (!/^\d+$/.test(text)) throw new Error(`${text} is not a whole number`);
    return Number(text);
}

function glitchesOf(name: string, { requests }: Trial): Glitch[] {
    if (values.glitch !== undefined) return [parseGlitch(values.glitch)];
    if (values.reads !== undefined)
        return listFailedReads(requests, values.reads === "all" ? Infinity : parseCount(values.reads));
    // A glitch strikes at a request. A run that reaches no host makes none, and is played only without a glitch.
    if (requests.length === 0) return [];
    // The stream depends on the name, so that a new row changes no other row's glitches.
    const stream = Buffer.from(name).reduce((hash, byte) => Math.imul(hash, 31) + byte, 0);
    const random = new TrialRandom({ seed: parseCount(values.seed) }, stream);
    return Array.from({ length: parseCount(values.samples) }, () => drawGlitch(situationOf(name), requests, random));
}

async function sweep(name: string): Promise<void> {
    const situation = situationOf(name);
    const baseline = await play(situation);
    if (values.list) {
        print(baseline.requests.map((request, at) => `${at} ${describeRequest(request)}`).join("\n"));
        return;
    }
    const isErased = situation.refusal !== undefined && baseline.removed.length > 0;
    if (!baseline.isAsExpected || baseline.hasLostPremise || isErased || baseline.violations.length > 0) {
        totals.failed += 1;
        const details = [`removed [${baseline.removed.join(" ")}]`, baseline.errors, ...baseline.violations];
        print(`FAIL ${name}, without a glitch: ${summarize(details.join("\n"))}`);
        return;
    }
    const glitches = glitchesOf(name, baseline);
    for (const glitch of glitches) {
        const trial = await play(situation, glitch);
        const violations = violationsOf(trial, glitch, baseline);
        const mustFinish = situation.refusal === undefined && isBrief(glitch);
        totals.trials += 1;
        totals.failed += Math.sign(violations.length);
        totals.brief += Number(mustFinish);
        totals.finished += Number(mustFinish && trial.isAsExpected);
        const request = baseline.requests[glitch.at];
        const title = `${name} --glitch ${formatGlitch(glitch)} (${request ? describeRequest(request) : "after the run"})`;
        if (violations.length > 0) print([`FAIL ${title}`, ...violations.map(summarize)].join("\n    "));
        else if (mustFinish && !trial.isAsExpected) print(`unfinished ${title}\n    ${summarize(trial.errors)}`);
    }
    print(`${name}: ${glitches.length} trials, of a run with ${baseline.requests.length} requests`);
}

/** Counts a bug as found only if the same trial passes without it. */
async function search({ title, patches, situation: name, glitch: kind, at, violation }: PlantedBug): Promise<void> {
    const situation = situationOf(name);
    const baseline = await play(situation);
    const indexes = baseline.requests.flatMap((request, index) => (at.test(describeRequest(request)) ? [index] : []));
    for (const index of indexes.slice(0, PLANTED_TRIALS)) {
        const glitch = { ...kind, at: index };
        totals.trials += 1;
        const found = violationsOf(await play(situation, glitch, patches), glitch, baseline).find((text) =>
            violation.test(text),
        );
        if (found === undefined || violationsOf(await play(situation, glitch), glitch, baseline).length > 0) continue;
        print(`found  ${title} (${name} --glitch ${formatGlitch(glitch)}): ${summarize(found)}`);
        return;
    }
    totals.failed += 1;
    print(`MISSED ${title}`);
}

async function main(): Promise<number> {
    useVirtualTime({ withRealSsh: values.hardened });
    if (values.planted) for (const bug of PLANTED_BUGS) await search(bug);
    else for (const name of positionals.length > 0 ? positionals : Object.keys(SITUATIONS)) await sweep(name);
    const { trials, failed, brief, finished } = totals;
    print(
        `${trials} trials, ${failed} failed; ${finished} of ${brief} permitted edits finished despite a brief glitch`,
    );
    return Math.sign(failed);
}

// Virtual time keeps the event loop busy, so the process must exit explicitly.
void main().then((exitCode) => process.exit(exitCode));
