/**
 * The entry point of `npm run bench [-- PART... --workers 300,1000 --rounds N --runs N --hosts N --upgrades K0S,...
 * --release DIR --report]`. It compares the provider with baselines from the same run, and fails if a goal is missed.
 * docs/development/benchmarks.md describes the parts.
 */
import { parseArgs } from "node:util";
import { messageOf } from "../../../provider/basics/errors";
import { benchCommands } from "./commands";
import { benchCopyBinary } from "./copy-binary";
import { benchDeadController } from "./dead-controller";
import { type Figure, formatFigures } from "./figures";
import { benchHostsFiles } from "./hosts-file";
import { benchLifecycle } from "./lifecycle";
import { benchMoveVolume } from "./move-volume";
import { benchOverlap } from "./overlap";
import { benchPoolPreview } from "./pool-preview";
import { benchCheckAndDiff, benchLoadTime } from "./preview";
import { benchRealHosts } from "./real-hosts";
import { benchAdoption, benchRefresh, benchRefreshAgainst } from "./refresh-and-adopt";
import { benchRemovals } from "./removal";
import { benchReplacement } from "./replacement";
import { benchRollouts } from "./rollout";
import { benchSingleReplica } from "./single-replica";

interface Options {
    /** The cluster sizes from `--workers`. Each part has its own default. */
    readonly workers: readonly number[] | undefined;
    /** The limit from `--hosts` for all cluster sizes. */
    readonly maxWorkers: number;
    readonly rounds: number;
    readonly runs: number;
    /** The paths of the k0s binaries from `--upgrades`. */
    readonly upgrades: readonly string[] | undefined;
    /** The built checkout from `--release`, which replaces bare ssh2 as the baseline of `refresh`. */
    readonly release: string | undefined;
}

const PARTS: Readonly<Record<string, (options: Options) => Promise<Figure[]>>> = {
    preview: async () => [...benchCheckAndDiff(), await benchLoadTime()],
    pool: (options) => atEachSize(options, [500], (size) => benchPoolPreview(size, options.runs)),
    refresh: (options) =>
        atEachSize(options, [300, 1000, 3000], (size) =>
            options.release === undefined
                ? benchRefresh(size, options.rounds)
                : benchRefreshAgainst(options.release, size, options.rounds),
        ),
    adopt: (options) => atEachSize(options, [300], benchAdoption),
    commands: (options) => atEachSize(options, [700], benchCommands),
    rollout: (options) => benchRollouts(sizesOf(options, [30, 300])),
    removal: ({ maxWorkers }) => benchRemovals(Math.min(maxWorkers, 100)),
    copy: benchCopyBinary,
    move: ({ runs, maxWorkers }) => benchMoveVolume(runs, maxWorkers === Infinity ? 1 : 1 / 32),
    dead: benchDeadController,
    files: async () => benchHostsFiles(),
    lifecycle: ({ runs, upgrades }) => benchLifecycle("minimal", runs, upgrades),
    default: ({ runs, upgrades }) => benchLifecycle("default", runs, upgrades),
    preloaded: ({ runs, upgrades }) => benchLifecycle("preloaded", runs, upgrades),
    replace: ({ runs }) => benchReplacement(runs),
    replica: ({ runs }) => benchSingleReplica(runs),
    overlap: ({ runs }) => benchOverlap(runs),
    real: ({ runs }) => benchRealHosts(runs),
};

/** Returns the numbers of workers with which a part runs. */
function sizesOf({ workers, maxWorkers }: Options, defaults: readonly number[]): number[] {
    return [...new Set((workers ?? defaults).map((size) => Math.min(size, maxWorkers)))];
}

async function atEachSize(
    options: Options,
    defaults: readonly number[],
    measure: (workerCount: number) => Promise<Figure[]>,
): Promise<Figure[]> {
    const figures: Figure[] = [];
    for (const size of sizesOf(options, defaults)) figures.push(...(await measure(size)));
    return figures;
}

function parseCount(option: string, text: string, min: number): number {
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
            upgrades: { type: "string" },
            release: { type: "string" },
            report: { type: "boolean", default: false },
        },
    });
    const names = Object.keys(PARTS);
    const unknown = positionals.find((name) => !names.includes(name));
    if (unknown !== undefined) throw new Error(`unknown part "${unknown}"; choose from ${names.join(", ")}`);
    const options: Options = {
        workers: values.workers?.split(",").map((text) => parseCount("workers", text, 2)),
        maxWorkers: values.hosts === undefined ? Infinity : parseCount("hosts", values.hosts, 2),
        rounds: parseCount("rounds", values.rounds, 1),
        runs: parseCount("runs", values.runs, 1),
        upgrades: values.upgrades?.split(","),
        release: values.release,
    };
    const figures: Figure[] = [];
    for (const [name, measure] of Object.entries(PARTS)) {
        if (positionals.length === 0 || positionals.includes(name)) figures.push(...(await measure(options)));
    }
    if (figures.length === 0) throw new Error("nothing was measured");
    console.log(formatFigures(figures));
    if (!values.report && figures.some(({ isMet }) => !isMet)) process.exitCode = 1;
}

main().catch((error: unknown) => {
    console.error(messageOf(error));
    process.exit(2);
});
