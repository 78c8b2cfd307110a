/**
 * Compares a bootstrap and an upgrade of a lab cluster with a baseline tool. Also compares the upgrade with its
 * "floor": the time that k0s and the pods need with any tool (see upgrade-floor.ts).
 */
import { loadavg } from "node:os";
import { LOG_VARIABLE } from "../../../provider/basics/log";
import { Clients } from "../lab/client";
import { ClientLogs } from "../lab/client-logs";
import type { Release } from "../lab/default-cluster";
import { binaryAt, binaryIn } from "../lab/from-blank";
import { c1 } from "../lab/machines";
import { ApiWriter } from "../lab/api-writer";
import { findPulumi } from "../support/find-pulumi";
import { type BenchCluster, defaultCluster, minimalCluster, onBlankMachines, withLab } from "./clusters";
import { type Installer, k0sctlInstaller, pulumiInstaller, scriptInstaller, waitUntilAllReady } from "./installers";
import { secondsOf } from "./measure";
import { measureMembership, membershipFigures, type MembershipTimings } from "./membership";
import { withEngine } from "./setup";
import { type Figure, maximum, median, minimum, notMeasured, ratio, withoutGoal } from "./figures";
import { floorTable, upgradeFloor } from "./upgrade-floor";
import { recordUpgrade } from "./upgrade-recorder";

type ClusterKind = "minimal" | "default";

/** The highest acceptable multiples of a baseline's times. */
type Goals = Readonly<Record<"bootstrap" | "upgrade" | "longestGap", number>>;

const K0SCTL_GOALS: Readonly<Record<ClusterKind, Goals>> = {
    minimal: { bootstrap: 1, upgrade: 1.2, longestGap: 1 },
    default: { bootstrap: 1, upgrade: 1.2, longestGap: 1 },
};
const SCRIPT_GOALS: Goals = { bootstrap: 1.2, upgrade: 1.2, longestGap: 1.2 };
const FLOOR_GOAL = { maxRatio: 1.15, baselineName: "k0s and the pods", unit: "s" };

/** The times are in seconds. */
interface RunResult {
    readonly bootstrap: number;
    readonly upgrade: number;
    readonly floor: number;
    /** The longest time between two successful API writes during the upgrade. */
    readonly longestGap: number;
    /** The number of API writes and of client pods' requests during the upgrade. */
    readonly requests: number;
    readonly failedRequests: number;
}

interface Baseline {
    readonly installer: Installer;
    readonly goals: Goals;
    readonly runs: RunResult[];
}

/**
 * In each run, Pulumi and then the baseline bootstrap and upgrade blank machines. Reports the medians. `upgrades` are the
 * paths of ascending k0s versions, which yield several upgrades from one bootstrap.
 */
export async function benchLifecycle(kind: ClusterKind, runs: number, upgrades?: readonly string[]): Promise<Figure[]> {
    // Each *_BINARY variable is a path. The cluster is upgraded from K0S_BINARY to K0S_UPGRADE_BINARY.
    const targets = upgrades?.map(binaryAt) ?? [binaryIn("K0S_UPGRADE_BINARY") ?? []].flat();
    const [oldK0s, newK0s, cli] = [binaryIn("K0S_BINARY"), targets.at(-1), findPulumi()];
    const { K0SCTL_BINARY: k0sctl, KUBE_ROUTER_BINARY: kubeRouter } = process.env;
    const title = `bootstrap and upgrade of the ${kind} cluster`;
    if (oldK0s === undefined || newK0s === undefined || cli === undefined)
        return notMeasured(title, "K0S_BINARY, K0S_UPGRADE_BINARY and the Pulumi CLI");
    if (kind === "default" && kubeRouter === undefined) return notMeasured(title, "KUBE_ROUTER_BINARY");
    // Only the debug log has a line for every stage, which the table of stages needs.
    process.env[LOG_VARIABLE] = "debug";
    return withLab(async (folder) => {
        // Without k0sctl, the baseline is a script, which cannot set up node-local load balancing.
        const nodeLocal = k0sctl !== undefined;
        const cluster = kind === "default" ? await defaultCluster() : await minimalCluster(folder, { nodeLocal });
        const baseline = baselineFor(kind, cluster, k0sctl);
        const oldRelease = await cluster.releaseOf(oldK0s);
        const newReleases = await Promise.all(targets.map((k0s) => cluster.releaseOf(k0s)));
        const measure = (installer: Installer) => bootstrapAndUpgrade(installer, cluster, oldRelease, newReleases);
        const pulumiRuns: RunResult[] = [];
        const membership: MembershipTimings[] = [];
        for (let run = 0; run < runs; run += 1) {
            await withEngine(cli, {}, (engine) =>
                onBlankMachines(cluster, async () => {
                    pulumiRuns.push(...(await measure(pulumiInstaller(cluster, engine))));
                    if (kind === "minimal") membership.push(await measureMembership(cluster.layout, engine, newK0s));
                }),
            );
            if (baseline !== undefined)
                baseline.runs.push(...(await onBlankMachines(cluster, () => measure(baseline.installer))));
        }
        const figures = lifecycleFigures(cluster.title, pulumiRuns, baseline);
        return kind === "minimal" ? [...figures, ...membershipFigures(membership)] : figures;
    });
}

/** Without k0sctl, the baseline is a script, which can install only the minimal cluster. */
function baselineFor(kind: ClusterKind, cluster: BenchCluster, k0sctl: string | undefined): Baseline | undefined {
    if (k0sctl !== undefined)
        return { installer: k0sctlInstaller(cluster, k0sctl), goals: K0SCTL_GOALS[kind], runs: [] };
    return kind === "minimal"
        ? { installer: scriptInstaller(cluster.layout), goals: SCRIPT_GOALS, runs: [] }
        : undefined;
}

function lifecycleFigures(title: string, runs: readonly RunResult[], baseline: Baseline | undefined): Figure[] {
    const compare = (label: string, field: keyof Goals): Figure => {
        const [name, seconds] = [`${title}: ${label}`, median(runs, field)];
        if (baseline === undefined) return withoutGoal(name, `${seconds.toFixed(1)} s`, "K0SCTL_BINARY is not set");
        const goal = { maxRatio: baseline.goals[field], baselineName: baseline.installer.name, unit: "s" };
        const figure = ratio(name, seconds, median(baseline.runs, field), goal);
        const rangeOf = (samples: readonly RunResult[]) =>
            ` (${minimum(samples, field).toPrecision(3)} to ${maximum(samples, field).toPrecision(3)} s)`;
        return {
            ...figure,
            measured: figure.measured + rangeOf(runs),
            baseline: figure.baseline + rangeOf(baseline.runs),
        };
    };
    return [
        compare("bootstrap", "bootstrap"),
        compare("upgrade", "upgrade"),
        ratio(`${title}: upgrade against its floor`, median(runs, "upgrade"), median(runs, "floor"), FLOOR_GOAL),
        compare("longest gap between writes in the upgrade", "longestGap"),
        {
            name: `${title}: failed requests in all upgrades`,
            measured: describeFailures(runs),
            baseline: baseline === undefined ? "" : `${baseline.installer.name}: ${describeFailures(baseline.runs)}`,
            goal: "0",
            isMet: runs.every(({ failedRequests }) => failedRequests === 0),
        },
    ];
}

function describeFailures(runs: readonly RunResult[]): string {
    const sum = (field: keyof RunResult) => runs.reduce((total, run) => total + run[field], 0);
    return `${sum("failedRequests")} of ${sum("requests")}`;
}

/** Bootstraps the cluster, and upgrades it to each release in turn. Returns one result for each upgrade. */
async function bootstrapAndUpgrade(
    installer: Installer,
    cluster: BenchCluster,
    from: Release,
    targets: readonly Release[],
) {
    const bootstrap = await secondsOf(() => installer.bootstrap(from).then(() => waitUntilAllReady(cluster, from.k0s)));
    if (cluster.servesClients) await Clients.start(c1, cluster.layout.workers);
    const results: RunResult[] = [];
    for (const to of targets) {
        results.push({ bootstrap, ...(await measureUpgrade(installer, cluster, to)) });
        console.error(`${installer.name}: ${JSON.stringify(results.at(-1))}`);
    }
    return results;
}

/** Upgrades the cluster while clients send requests. */
async function measureUpgrade(
    installer: Installer,
    cluster: BenchCluster,
    to: Release,
): Promise<Omit<RunResult, "bootstrap">> {
    const { controllers, workers } = cluster.layout;
    const upgrade = () => installer.upgrade(to).then(() => waitUntilAllReady(cluster, to.k0s));
    const clients = new ClientLogs(cluster.servesClients ? workers : []);
    const writer = await ApiWriter.start(c1, () => controllers);
    const recording = await recordUpgrade(cluster.layout, upgrade).finally(() =>
        Promise.all([writer.stop(), clients.stop()]),
    );

    const floor = upgradeFloor(recording);
    const [, fiveMinuteLoad = NaN] = loadavg();
    console.log(`${installer.name}, at a load average of ${fiveMinuteLoad.toFixed(1)}:\n${floorTable(floor)}\n`);
    // `refusedByAll` counts the times that a write failed on every API server in turn.
    const { writes, refusedByAll, longestGap } = writer.stats;
    const clientRequests = (await clients.requests()).filter(({ time }) => time >= recording.start);
    const unserved = clientRequests.filter(({ isServed }) => !isServed);
    for (const { line } of unserved) console.error(`${installer.name}: failed request on ${line}`);
    return {
        upgrade: (recording.end - recording.start) / 1000,
        floor: floor.total,
        longestGap,
        requests: writes + refusedByAll + clientRequests.length,
        failedRequests: refusedByAll + unserved.length,
    };
}
