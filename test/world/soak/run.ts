/** `npm run -s soak -- [--operations N | --clusters N] [--seed S] [--mode mixed|faults|edits|pairs|bootstrap|upgrades|rollouts|slips|incidents|restore|operator] [--eras A,B,C] [--protection strict|standard]`; exits 1 on a violation. */
import { appendFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { combinedEdits } from "./combined-edits";
import { EditLife } from "./edits";
import { EDITS_WITH_INCIDENTS } from "./incident-catalogue";
import { operatorLife } from "./operator/life";
import { runPlanted } from "./planted";
import { rolloutLife } from "./rollouts";
import { hurryTime } from "../engine/virtual-time";
import { Life, type LifeReport, type Lives, type Lot } from "./life";
import { restoreLife } from "./restore";
import { shorten } from "./shorten";
import { SlipLife } from "./slips";
import { UpgradeLife } from "./upgrades";
import { bootstrapLife } from "./bootstrap";

const SECRET = /PRIVATE KEY|client-key-data|H4sI[A-Za-z0-9+/]{40}/;

type Live = (lot: Lot, lives: Lives) => Promise<LifeReport>;

const MODES = new Map<string, Live>([
    ["faults", (lot, lives) => Life.live(lot, lives)],
    // Every fourth cluster combines edits, and the stride spreads them over the pairs.
    [
        "edits",
        (lot, lives) =>
            lot.seed % 4 === 0 ? combinedEdits({ ...lot, seed: lot.seed * 11 }, lives) : EditLife.live(lot, lives),
    ],
    ["pairs", combinedEdits],
    ["bootstrap", bootstrapLife],
    ["restore", restoreLife],
    ["operator", operatorLife],
    ["rollouts", rolloutLife],
    ["upgrades", (lot, lives) => UpgradeLife.live(lot, lives)],
    ["slips", (lot, lives) => SlipLife.live(lot, lives)],
    ["incidents", (lot, lives) => SlipLife.live(lot, lives, EDITS_WITH_INCIDENTS)],
    [
        "mixed",
        (lot, lives) =>
            lot.seed % 10 === 8
                ? bootstrapLife(lot, lives)
                : (lot.seed % 10 === 9 ? UpgradeLife : lot.seed % 5 < 2 ? EditLife : Life).live(lot, lives),
    ],
]);

/** A mistyped count would otherwise run nothing and pass. */
function wholeNumber(option: string, text: string, least = 1): number {
    if (!/^\d+$/.test(text) || Number(text) < least)
        throw new Error(`--${option} must be a whole number from ${least}`);
    return Number(text);
}

async function main(): Promise<void> {
    const { values } = parseArgs({
        options: {
            operations: { type: "string", default: "200" },
            seed: { type: "string" },
            planted: { type: "boolean", default: false },
            only: { type: "string" },
            lanes: { type: "string", default: "8" },
            // A fixed number of clusters instead of a number of operations, so that a seed always selects the same ones.
            clusters: { type: "string" },
            mode: { type: "string", default: "mixed" },
            // A file for what the provider tells.
            log: { type: "string" },
            // Acts to leave out, as a shortened trace names them.
            without: { type: "string", default: "" },
            eras: { type: "string", default: "" },
            protection: { type: "string" },
        },
    });
    const live = MODES.get(values.mode);
    if (live === undefined) throw new Error(`--mode must be one of ${[...MODES.keys()].join(", ")}`);
    const { protection } = values;
    if (protection !== undefined && protection !== "strict" && protection !== "standard")
        throw new Error("--protection must be strict or standard");
    const wanted = wholeNumber("operations", values.operations);
    const clusters = values.clusters === undefined ? undefined : wholeNumber("clusters", values.clusters);
    const first = values.seed === undefined ? Math.floor(Math.random() * 1e6) : wholeNumber("seed", values.seed, 0);
    if (!values.planted) console.log(`soak: seed ${first}`);
    // Each of many processes would listen to them, and stay in memory as long as they do.
    for (const stream of [process.stdout, process.stderr]) {
        stream.on("error", () => undefined);
        Object.defineProperty(stream, "on", { value: () => stream });
    }
    const log = new Captured(values.log);
    const lanes = wholeNumber("lanes", values.lanes);
    hurryTime();
    if (values.planted) {
        const seed = values.seed === undefined ? undefined : first;
        const missed = await runPlanted({ operations: wanted, seed, lanes, only: values.only }, (text) =>
            log.say(text),
        );
        process.exit(missed === 0 ? 0 : 1);
    }
    const without = new Set(
        values.without
            .split(",")
            .filter((act) => act !== "")
            .map(Number),
    );
    const eras = values.eras.split(",").filter((era) => era !== "");
    const reports: (LifeReport & { readonly seed: number })[] = [];
    const lives = { operations: 0 };
    let next = 0;
    const lane = async (): Promise<void> => {
        while (clusters === undefined ? lives.operations < wanted : next < clusters) {
            const place = next++;
            const seed = first + place;
            const report = await live({ seed, place, without, eras, protection }, lives);
            reports.push({ ...report, seed });
            for (const violation of report.violations) log.say(`seed ${seed}: ${violation}`);
            if (report.violations.length > 0) log.say(report.trace.map((line) => `    ${line}`).join("\n"));
        }
    };
    const began = process.hrtime.bigint();
    await Promise.all(Array.from({ length: lanes }, lane));
    const wrong = reports.find((report) => report.violations.length > 0);
    const minutes = Number(process.hrtime.bigint() - began) / 60e9;
    if (wrong !== undefined && without.size === 0)
        await sayShortened(wrong, { seed: wrong.seed, place: 0, eras, protection }, { mode: values.mode, live }, log);
    log.end();
    const violations = reports.flatMap((report) => report.violations).length + log.leaks;
    for (const about of ["struck", "held"] as const) console.log(countsOf(about, reports));
    const { operations } = lives;
    console.log(`${(operations / minutes).toFixed(0)} operations a minute`);
    console.log(`${operations} operations, ${violations} violations`);
    // Nothing that still waits is due in real time.
    process.exit(violations === 0 ? 0 : 1);
}

async function sayShortened(
    report: LifeReport,
    lot: Lot,
    { mode, live }: { readonly mode: string; readonly live: Live },
    log: Captured,
): Promise<void> {
    const { report: shortest, without } = await shorten(report, (left) =>
        live({ ...lot, without: left }, { operations: 0 }),
    );
    if (without.size === 0) return;
    const policy = lot.protection === undefined ? "" : ` --protection ${lot.protection}`;
    log.say(
        `shortened: npm run -s soak -- --mode ${mode}${policy} --clusters 1 --seed ${lot.seed} --without ${[...without].join(",")}`,
    );
    for (const line of [...shortest.violations, ...shortest.trace]) log.say(`    ${line}`);
}

/** What the provider tells is not shown, and must not hold a secret. */
class Captured {
    leaks = 0;
    private readonly write = process.stdout.write.bind(process.stdout);

    constructor(file: string | undefined) {
        process.stdout.write = (text: string | Uint8Array): boolean => {
            if (file !== undefined) appendFileSync(file, text);
            if (SECRET.test(String(text))) this.leaks += 1;
            return true;
        };
    }

    say(text: string): void {
        this.write(`${text}\n`);
    }

    end(): void {
        process.stdout.write = this.write;
    }
}

function countsOf(about: "struck" | "held", reports: readonly LifeReport[]): string {
    const counts = new Map<string, number>();
    for (const word of reports.flatMap((report) => report[about])) counts.set(word, (counts.get(word) ?? 0) + 1);
    return [`${about}:`, ...[...counts].map(([word, count]) => `  ${count} × ${word}`)].join("\n");
}

void main();
