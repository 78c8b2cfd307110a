/** The command line of `npm run soak`, which exits 1 on a violation. docs/development/reliability.md describes the options. */
import { appendFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { useVirtualTime } from "../engine/virtual-time";
import { type Mode, type Report, runConcurrently, type TrialOptions } from "./driver";
import { minimize } from "./minimize";
import { MODES } from "./modes";
import { runPlanted } from "./planted";

/** Matches a private key, a kubeconfig's client key, or a k0s join token (gzip in base64 starts with `H4sI`). */
const SECRET = /PRIVATE KEY|client-key-data|H4sI[A-Za-z0-9+/]{40}/;

const { values } = parseArgs({
    options: {
        mode: { type: "string", default: "mixed" },
        seed: { type: "string" },
        operations: { type: "string", default: "200" },
        clusters: { type: "string" },
        lanes: { type: "string" },
        eras: { type: "string", default: "" },
        without: { type: "string", default: "" },
        log: { type: "string" },
        planted: { type: "boolean", default: false },
        only: { type: "string" },
    },
});

// `captureProviderLog` replaces `process.stdout.write`, so the soak's own output keeps the original.
const write = process.stdout.write.bind(process.stdout);
const print = (text: string): void => void write(`${text}\n`);
let leakedSecrets = 0;

/** Returns whether the soak passed. */
async function main(): Promise<boolean> {
    const mode = MODES.get(values.mode);
    if (mode === undefined) throw new Error(`--mode must be one of ${[...MODES.keys()].join(", ")}`);
    const { only } = values;
    const operations = parseWholeNumber("operations", values.operations);
    const clusters = values.clusters === undefined ? undefined : parseWholeNumber("clusters", values.clusters);
    const seed = values.seed === undefined ? undefined : parseWholeNumber("seed", values.seed, 0);
    const isRealTime = values.mode === "machines";
    const lanes = parseWholeNumber("lanes", values.lanes ?? (isRealTime ? "1" : "8"));
    captureProviderLog();
    if (!isRealTime) useVirtualTime();
    if (values.planted) return runPlanted({ operations, seed, lanes, only }, print);

    const firstSeed = seed ?? Math.floor(Math.random() * 1e6);
    print(`soak: seed ${firstSeed}`);
    const totals = { operations: 0 };
    const skipped = new Set(parseList(values.without).map(Number));
    const sharedOptions = { totals, skipped, only, membershipProtocols: parseList(values.eras) } as const;
    const trials: { readonly options: TrialOptions; readonly report: Report }[] = [];
    // `Date` and `performance` follow virtual time, but `hrtime` stays real.
    const startNanoseconds = process.hrtime.bigint();
    let startedTrials = 0;
    await runConcurrently(lanes, async () => {
        while (clusters === undefined ? totals.operations < operations : startedTrials < clusters) {
            const options = { ...sharedOptions, seed: firstSeed + startedTrials, subnet: startedTrials++ };
            const report = await mode(options);
            trials.push({ options, report });
            if (report.violations.length > 0) printFailure(`seed ${options.seed}`, report);
        }
    });
    const minutes = Number(process.hrtime.bigint() - startNanoseconds) / 60e9;
    const failed = trials.find(({ report }) => report.violations.length > 0);
    if (failed !== undefined && skipped.size === 0) await printMinimized(mode, failed.options, failed.report);
    const reports = trials.map(({ report }) => report);
    const violations = reports.flatMap((report) => report.violations).length + leakedSecrets;
    const testedCases = reports.flatMap((report) => report.testedCases);
    const adviceFollowed = reports.flatMap((report) => report.adviceFollowed);
    printCounts("covered", testedCases);
    printCounts("advice", adviceFollowed);
    print(`${(totals.operations / minutes).toFixed(0)} operations a minute`);
    print(`${totals.operations} operations, ${violations} violations`);
    return violations === 0;
}

/** A mistyped count would otherwise run nothing and pass. */
function parseWholeNumber(option: string, text: string, minimum = 1): number {
    if (!/^\d+$/.test(text) || Number(text) < minimum)
        throw new Error(`--${option} must be a whole number from ${minimum}`);
    return Number(text);
}

function parseList(text: string): string[] {
    return text.split(",").filter((item) => item !== "");
}

/** Hides the provider's standard output, searches it for secrets, and appends it to the `--log` file. */
function captureProviderLog(): void {
    // Each simulated provider process would add a listener, which would keep that process in memory.
    for (const stream of [process.stdout, process.stderr]) {
        stream.on("error", () => undefined);
        Object.defineProperty(stream, "on", { value: () => stream });
    }
    process.stdout.write = (text: string | Uint8Array): boolean => {
        if (values.log !== undefined) appendFileSync(values.log, text);
        if (SECRET.test(String(text))) leakedSecrets += 1;
        return true;
    };
}

function printFailure(prefix: string, { violations, trace }: Report): void {
    for (const violation of violations) print(`${prefix}: ${violation}`);
    for (const line of trace) print(`    ${line}`);
}

async function printMinimized(mode: Mode, options: TrialOptions, failure: Report): Promise<void> {
    const rerun = (skipped: ReadonlySet<number>): Promise<Report> =>
        mode({ ...options, subnet: 0, totals: { operations: 0 }, skipped });
    const { report, skipped } = await minimize(failure, rerun);
    if (skipped.size === 0) return;
    const flags = {
        mode: values.mode,
        eras: values.eras,
        only: values.only && `'${values.only}'`,
        without: [...skipped].join(),
    };
    const args = Object.entries(flags).flatMap(([name, value]) => (value ? `--${name} ${value}` : []));
    print(`minimized: npm run -s soak -- --clusters 1 --seed ${options.seed} ${args.join(" ")}`);
    printFailure("minimized", report);
}

function printCounts(heading: string, titles: readonly string[]): void {
    print(`${heading}:`);
    for (const title of new Set(titles)) print(`  ${titles.filter((other) => other === title).length} × ${title}`);
}

// Virtual time keeps the event loop busy, so the process must exit explicitly.
void main().then((hasPassed) => process.exit(hasPassed ? 0 : 1));
