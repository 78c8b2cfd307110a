/**
 * `npm run bench [-- PART... --workers 300,1000 --rounds N --runs N --hosts N --report]`: compares the provider with baselines measured in
 * the same run, and fails if a goal is missed. docs/development/benchmarks.md describes the parts.
 */
import { parseArgs } from "node:util";
import { messageOf } from "../../../provider/basics/errors";
import { copyProgram } from "./copying";
import { readHostsFiles } from "./hosts-file";
import { previewPool } from "./large-preview";
import { adoptNodes, readNodes } from "./nodes";
import { overlaps } from "./overlap";
import { callsOfPreview, startOfPreview } from "./preview";
import { realHosts } from "./real";
import { rollOut } from "./rollout";
import { type Figure, notMeasured, tableOf } from "./table";
import type { ClusterSize } from "./world";
import { replaceDeadController } from "./dead-controller";
import { bootstrapAndUpgrade } from "./lifecycle";
import { replaceControllers } from "./replacement";

const CONTROLLERS = 3;

interface Options {
    readonly workers: readonly number[] | undefined;
    readonly maxWorkers: number;
    readonly rounds: number;
    readonly runs: number;
}

const PARTS: Readonly<Record<string, (options: Options) => Promise<Figure[]>>> = {
    preview: async () => [...callsOfPreview(), await startOfPreview()],
    pool: (options) => atEachSize(options, [500], (size) => previewPool(size, options.runs)),
    refresh: (options) => atEachSize(options, [300, 1000, 3000], (size) => readNodes(size, options.rounds)),
    adopt: (options) => atEachSize(options, [300], adoptNodes),
    rollout: (options) => rollOut(sizesOf(options, [30, 300])),
    copy: copyProgram,
    dead: replaceDeadController,
    files: async () => readHostsFiles(),
    lifecycle: ({ runs }) => bootstrapAndUpgrade("minimal", runs),
    default: ({ runs }) => bootstrapAndUpgrade("default", runs),
    replace: ({ runs }) => replaceControllers(runs),
    overlap: ({ runs }) => overlaps(runs),
    real: async ({ runs }) => {
        const { K0S_BINARY, K0SCTL_BINARY } = process.env;
        if (K0S_BINARY === undefined) return notMeasured("real hosts", "K0S_BINARY");
        return realHosts(K0S_BINARY, K0SCTL_BINARY, runs);
    },
};

function sizesOf({ workers, maxWorkers }: Options, defaults: readonly number[]): number[] {
    return [...new Set((workers ?? defaults).map((size) => Math.min(size, maxWorkers)))];
}

async function atEachSize(
    options: Options,
    defaults: readonly number[],
    measure: (size: ClusterSize) => Promise<Figure[]>,
): Promise<Figure[]> {
    const figures: Figure[] = [];
    for (const workers of sizesOf(options, defaults))
        figures.push(...(await measure({ controllers: CONTROLLERS, workers })));
    return figures;
}

function count(option: string, text: string, min: number): number {
    if (/^\d+$/.test(text) && Number(text) >= min) return Number(text);
    throw new Error(`--${option} must be an integer of at least ${min}, got "${text}"`);
}

async function main(): Promise<void> {
    const { values, positionals } = parseArgs({
        allowPositionals: true,
        options: {
            workers: { type: "string" },
            hosts: { type: "string" },
            rounds: { type: "string", default: "4" },
            runs: { type: "string", default: "3" },
            report: { type: "boolean", default: false },
        },
    });
    const names = Object.keys(PARTS);
    const unknown = positionals.find((name) => !names.includes(name));
    if (unknown !== undefined) throw new Error(`unknown part "${unknown}"; choose from ${names.join(", ")}`);
    const options: Options = {
        workers: values.workers?.split(",").map((text) => count("workers", text, 2)),
        maxWorkers: values.hosts === undefined ? Infinity : count("hosts", values.hosts, 2),
        rounds: count("rounds", values.rounds, 1),
        runs: count("runs", values.runs, 1),
    };
    const figures: Figure[] = [];
    for (const [name, measure] of Object.entries(PARTS)) {
        if (positionals.length === 0 || positionals.includes(name)) figures.push(...(await measure(options)));
    }
    if (figures.length === 0) throw new Error("nothing was measured");
    console.log(tableOf(figures));
    if (!values.report && figures.some(({ met }) => !met)) process.exitCode = 1;
}

main().catch((error: unknown) => {
    console.error(messageOf(error));
    process.exit(2);
});
