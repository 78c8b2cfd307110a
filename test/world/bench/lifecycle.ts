/**
 * Compares a bootstrap and an upgrade of a lab cluster with a baseline tool. Also compares the upgrade with its
 * "floor": the time that k0s and the pods need with any tool (see upgrade-floor.ts).
 */
import { loadavg } from "node:os";
import { LOG_VARIABLE } from "../../../provider/basics/log";
import { haveSameMinor } from "../../../provider/model/versions/undrained-upgrade";
import { Clients } from "../lab/client";
import { ClientLogs } from "../lab/client-logs";
import type { Release } from "../lab/default-cluster";
import { binaryAt, binaryIn } from "../lab/from-blank";
import { c1 } from "../lab/machines";
import { ApiWriter } from "../lab/api-writer";
import { findPulumi } from "../support/find-pulumi";
import {
    type BenchCluster,
    defaultCluster,
    minimalCluster,
    onBlankMachines,
    preloadedCluster,
    withLab,
} from "./clusters";
import { type Installer, k0sctlInstaller, pulumiInstaller, scriptInstaller, waitUntilAllReady } from "./installers";
import { secondsOf } from "./measure";
import { measureMembership, membershipFigures, type MembershipTimings } from "./membership";
import { withEngine } from "./setup";
import { type Figure, notMeasured } from "./figures";
import {
    type BaselineResults,
    type ClusterKind,
    K0SCTL_GOALS,
    lifecycleFigures,
    type RunResult,
    SCRIPT_GOALS,
} from "./lifecycle-figures";
import { countEvictions, floorTable, upgradeFloor } from "./upgrade-floor";
import { recordUpgrade } from "./upgrade-recorder";

interface Baseline extends BaselineResults {
    readonly installer: Installer;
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
    if (kind !== "minimal" && kubeRouter === undefined) return notMeasured(title, "KUBE_ROUTER_BINARY");
    // Only the debug log has a line for every stage, which the table of stages needs.
    process.env[LOG_VARIABLE] = "debug";
    return withLab(async (folder) => {
        // Without k0sctl, the baseline is a script, which cannot set up node-local load balancing.
        const nodeLocal = k0sctl !== undefined;
        const cluster = await {
            minimal: () => minimalCluster(folder, { nodeLocal }),
            default: defaultCluster,
            preloaded: () => preloadedCluster(oldK0s),
        }[kind]();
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
        return {
            installer: k0sctlInstaller(cluster, k0sctl),
            drains: "its workers",
            goals: K0SCTL_GOALS[kind],
            runs: [],
        };
    return kind === "minimal"
        ? { installer: scriptInstaller(cluster.layout), drains: "every node", goals: SCRIPT_GOALS, runs: [] }
        : undefined;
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
    for (const [index, to] of targets.entries()) {
        const isPatch = haveSameMinor((targets[index - 1] ?? from).k0s.version, to.k0s.version);
        await cluster.prepareUpgrade?.(to.k0s);
        results.push({ bootstrap, isPatch, ...(await measureUpgrade(installer, cluster, to)) });
        console.error(`${installer.name}: ${JSON.stringify(results.at(-1))}`);
    }
    return results;
}

/** Upgrades the cluster while clients send requests. */
async function measureUpgrade(
    installer: Installer,
    cluster: BenchCluster,
    to: Release,
): Promise<Omit<RunResult, "bootstrap" | "isPatch">> {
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
        evictions: countEvictions(recording),
    };
}
