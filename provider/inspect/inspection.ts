import { closeAll } from "../adapters/ssh/pool";
import { messageOf, MkeError } from "../basics/errors";
import { allPrintable } from "../basics/text";
import { FINDING_HELPER } from "../cluster/agreement";
import type { DescribedNode } from "../hosts-file";
import { completeInputs } from "../inputs/check";
import { clusterInputs } from "../inputs/functions";
import type { Bag } from "../model/bag";
import type { NodeInputs } from "../model/inputs";
import { dryRun } from "../operations/dry-run";
import { Run } from "../run/run";
import { type FoundOutputs, inputsOf } from "../state/outputs";
import { queryCluster } from "./cluster";
import { type HostReport, hostReportOf, unknownHost } from "./host-report";
import type { ClusterReport } from "./report";
import type { StackNode } from "./stack";
import { inspectBootstrap } from "./bootstrap";

export { FINDING_HELPER };

/** A host to inspect, with its node's stored outputs if it comes from a stack. */
export interface Subject {
    readonly name: string;
    readonly inputs: NodeInputs;
    readonly state?: FoundOutputs;
}

/** The result of inspecting hosts and their clusters. Contains no secrets. */
export interface Inspection {
    readonly hosts: readonly HostReport[];
    /** Usually one entry, but a stack may have nodes in several clusters. */
    readonly clusters: readonly (ClusterReport | { readonly error: string })[];
}

/**
 * Placeholder for the organisation, project and stack of a node that comes from a hosts file. It matches no real
 * resource.
 */
const PLACEHOLDER_STACK = "nobody/nothing/none";

export function subjectOf({ kind, name, args }: DescribedNode): Subject {
    return { name, inputs: completeInputs(kind, { ...args, owner: `${PLACEHOLDER_STACK}/${name}` }) };
}

export function subjectInStack({ name, outs }: StackNode): Subject {
    return { name, inputs: inputsOf(outs), state: outs };
}

/**
 * Inspects all hosts and their clusters in parallel, and changes nothing. `told` is called as each one completes, to
 * report progress.
 */
export async function inspect(
    subjects: readonly Subject[],
    {
        timeout,
        told,
        bootstrap = false,
    }: {
        readonly timeout: number;
        readonly bootstrap?: boolean;
        readonly told: (what: string, done: number, total: number) => void;
    },
): Promise<Inspection> {
    const run = new Run();
    const given = clustersOf(subjects);
    let done = 0;
    const withProgress = async <T>(what: string, task: Promise<T>): Promise<T> => {
        const found = await task;
        done += 1;
        told(what, done, subjects.length + given.length);
        return found;
    };
    try {
        const blank = bootstrap ? await inspectBootstrap(subjects, timeout) : undefined;
        if (blank !== undefined) return { hosts: blank, clusters: [] };
        const [hosts, clusters] = await Promise.all([
            Promise.all(subjects.map((subject) => withProgress(subject.name, inspectHost(run, subject, timeout)))),
            Promise.all(given.map((cluster) => withProgress("the cluster", inspectCluster(cluster, timeout)))),
        ]);
        return { hosts, clusters };
    } finally {
        closeAll();
    }
}

async function inspectHost(run: Run, { name, inputs, state }: Subject, timeout: number): Promise<HostReport> {
    const { host, role, timeouts } = inputs;
    const described = { name, host, role };
    try {
        const withTimeout = { ...inputs, timeouts: { ...timeouts, connect: timeout } };
        return allPrintable(hostReportOf(described, await dryRun(run, withTimeout, state)));
    } catch (error) {
        // The "helper" is the controller through which the cluster is accessed.
        const hasNoHelper = error instanceof MkeError && error.details.stage === FINDING_HELPER;
        return { ...unknownHost(described, messageOf(error)), ...(hasNoHelper && { clusterUnavailable: true }) };
    }
}

/** One `cluster` input per distinct cluster ID. Hosts without an ID are assumed to share one cluster. */
function clustersOf(subjects: readonly Subject[]): Bag[] {
    const clusters = new Map(
        subjects.map(({ inputs: { cluster }, state }) => [state?.clusterId ?? cluster.id, cluster] as const),
    );
    return [...clusters].map(([id, { controllers }]) => ({ controllers, id }));
}

async function inspectCluster(cluster: Bag, timeout: number): Promise<Inspection["clusters"][number]> {
    try {
        const inputs = clusterInputs({ cluster, timeout });
        const found = await queryCluster({ ...inputs, optional: false }, { name: "cluster" });
        return found ?? { error: "no controller is reachable" };
    } catch (error) {
        return { error: messageOf(error) };
    }
}

/** The overall result, for scripts. `unknown` takes precedence over `refused`, and `refused` over `drift`. */
export type Result = "as-described" | "unknown" | "refused" | "drift";

export function resultOf({ hosts, clusters }: Inspection): Result {
    const found = clusters.flatMap((cluster) => ("error" in cluster ? [] : [cluster]));
    if (found.length < clusters.length || hosts.some(({ state }) => state === "unknown")) return "unknown";
    // A ghost is an etcd member without a controller.
    if (hosts.some(({ state }) => state === "refused") || found.some(({ ghosts }) => ghosts.length > 0))
        return "refused";
    const isFine =
        hosts.every(({ state }) => state === "as-described") && found.every((one) => one.problems.length === 0);
    return isFine ? "as-described" : "drift";
}
