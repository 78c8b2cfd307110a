import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { LOG_VARIABLE } from "../../../provider/basics/log";
import { Clients } from "../lab/client";
import { ClientLogs } from "../lab/client-logs";
import { type Release, removeBundles } from "../lab/default-cluster";
import { binaryIn } from "../lab/from-blank";
import { c1, destroyLab } from "../lab/machines";
import { Writer } from "../lab/writer";
import { Engine } from "../support/engine";
import { findPulumi } from "../support/find-pulumi";
import { type BenchCluster, defaultCluster, minimalCluster, onBlankMachines } from "./clusters";
import { type Installer, untilAllReady, withK0sctl, withPulumi, withScript } from "./installers";
import { measureMembership, membershipFigures, type MembershipTimings } from "./membership";
import { type Figure, medianRatio, notMeasured, secondsOf } from "./table";

type Goals = Readonly<Record<"bootstrap" | "upgrade" | "longestGap", number>>;

const GOALS: Readonly<Record<"minimal" | "default" | "script", Goals>> = {
    minimal: { bootstrap: 1.1, upgrade: 1, longestGap: 1 },
    default: { bootstrap: 1.1, upgrade: 1.5, longestGap: 1 },
    script: { bootstrap: 1.2, upgrade: 1.2, longestGap: 1.2 },
};

interface Outcome {
    /** Seconds, like the next two. */
    readonly bootstrap: number;
    readonly upgrade: number;
    readonly longestGap: number;
    /** API writes and requests of clients during the upgrade. */
    readonly requests: number;
    readonly failed: number;
}

/** Bootstraps and upgrades lab machines with k0sctl or a script, and then with Pulumi. Reports the median of the runs. */
export async function bootstrapAndUpgrade(kind: "minimal" | "default", runs: number): Promise<Figure[]> {
    const [from, to, cli] = [binaryIn("K0S_BINARY"), binaryIn("K0S_UPGRADE_BINARY"), findPulumi()];
    const { K0SCTL_BINARY: k0sctl, KUBE_ROUTER_BINARY: router } = process.env;
    const part = `bootstrap and upgrade of the ${kind} cluster`;
    if (from === undefined || to === undefined || cli === undefined)
        return notMeasured(part, "K0S_BINARY, K0S_UPGRADE_BINARY and the Pulumi CLI");
    if (kind === "default" && (k0sctl === undefined || router === undefined))
        return notMeasured(part, "K0SCTL_BINARY and KUBE_ROUTER_BINARY");
    // The table of stages needs every stage's line.
    process.env[LOG_VARIABLE] = "debug";
    const folder = await mkdtemp(join(tmpdir(), "mke-bench-"));
    const [baseline, own, membership]: [Outcome[], Outcome[], MembershipTimings[]] = [[], [], []];
    try {
        // The script cannot set up node-local load balancing.
        const cluster = await (kind === "default" ? defaultCluster() : minimalCluster(folder, k0sctl !== undefined));
        const other = k0sctl === undefined ? withScript(cluster.layout) : withK0sctl(cluster, k0sctl, folder);
        const releases = [await cluster.releaseOf(from), await cluster.releaseOf(to)] as const;
        for (let run = 0; run < runs; run += 1) {
            await rm(join(folder, "known_hosts"), { force: true });
            baseline.push(await onBlankMachines(cluster, () => measure(other, cluster, ...releases)));
            const engine = await Engine.start(cli, { name: "bench", show: (text) => process.stderr.write(text) });
            await onBlankMachines(cluster, async () => {
                own.push(await measure(withPulumi(cluster, engine), cluster, ...releases));
                if (kind === "minimal") membership.push(await measureMembership(cluster.layout, engine, to));
            }).finally(() => engine.close());
        }
        const comparison = { baselineName: other.name, goals: GOALS[k0sctl === undefined ? "script" : kind] };
        const figures = figuresOf(cluster, own, baseline, comparison);
        return kind === "minimal" ? [...figures, ...membershipFigures(membership)] : figures;
    } finally {
        await destroyLab();
        await removeBundles();
        await rm(folder, { recursive: true });
    }
}

function figuresOf(
    { title }: BenchCluster,
    own: readonly Outcome[],
    baseline: readonly Outcome[],
    { baselineName, goals }: { readonly baselineName: string; readonly goals: Goals },
): Figure[] {
    const seconds = (name: string, cost: keyof Goals): Figure =>
        medianRatio(`${title}: ${name}`, cost, { own, baseline }, { baselineName, goal: goals[cost], unit: "s" });
    const sum = (runs: readonly Outcome[], what: keyof Outcome): number =>
        runs.reduce((all, run) => all + run[what], 0);
    const failures = (runs: readonly Outcome[]): string => `${sum(runs, "failed")} of ${sum(runs, "requests")}`;
    return [
        seconds("bootstrap", "bootstrap"),
        seconds("upgrade", "upgrade"),
        seconds("longest gap between writes in the upgrade", "longestGap"),
        {
            what: `${title}: failed requests in all upgrades`,
            measured: failures(own),
            reference: `${baselineName}: ${failures(baseline)}`,
            goal: "0",
            met: sum(own, "failed") === 0,
        },
    ];
}

async function measure(installer: Installer, cluster: BenchCluster, from: Release, to: Release): Promise<Outcome> {
    const { controllers, workers } = cluster.layout;
    const timed = (what: "bootstrap" | "upgrade", release: Release): Promise<number> =>
        secondsOf(() => installer[what](release).then(() => untilAllReady(cluster, release.k0s)));
    const bootstrap = await timed("bootstrap", from);
    if (cluster.servesClients) await Clients.start(c1, workers);
    const clients = new ClientLogs(cluster.servesClients ? workers : []);
    const writer = await Writer.start(c1, () => controllers);
    const upgrade = await timed("upgrade", to).finally(() => Promise.all([writer.stop(), clients.stop()]));
    const { writes, refusedByAll, longestGap } = writer.written;
    const sent = await clients.requests();
    const requests = writes + refusedByAll + sent.length;
    const unserved = sent.filter(({ isServed }) => !isServed);
    for (const { line } of unserved) console.error(`${installer.name}: failed request on ${line}`);
    const failed = refusedByAll + unserved.length;
    const outcome = { bootstrap, upgrade, longestGap, requests, failed };
    console.error(`${installer.name}: ${JSON.stringify(outcome)}`);
    return outcome;
}
