import { closeAll } from "../adapters/ssh/pool";
import { comesFrom, isFailure, messageOf } from "../basics/errors";
import { omitUndefined } from "../basics/omit-undefined";
import { deepPrintable } from "../basics/text";
import { FIND_HELPER_STAGE } from "../cluster/same-cluster";
import type { NodeDefinition } from "../hosts-file";
import { completeInputs } from "../inputs/check";
import { parseClusterQueryInputs } from "../inputs/query-inputs";
import type { RawObject } from "../model/raw-object";
import type { NodeInputs } from "../model/inputs";
import { dryRun } from "../operations/dry-run";
import { supplyHostKeys } from "../operations/reconcile/host-keys";
import { withAdviceOnce } from "../run/advice-once";
import { Run } from "../run/run";
import { type ObservedOutputs, inputsFromOutputs } from "../state/outputs";
import { queryCluster } from "./cluster";
import type { CallerOptions } from "./cluster-connection";
import { buildHostReport, failedHostReport, type HostReport, type HostState } from "./host-report";
import type { ClusterReport } from "./report";
import { probeService } from "./service-state";
import type { StackNode } from "./stack";
import { inspectBootstrap } from "./bootstrap";

export { FIND_HELPER_STAGE };

/** A host to inspect, with its node's stored outputs if it comes from a stack. */
export interface InspectionTarget {
    readonly name: string;
    readonly inputs: NodeInputs;
    readonly state?: ObservedOutputs;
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

export function targetFromHostsFile({ kind, name, args }: NodeDefinition): InspectionTarget {
    return { name, inputs: completeInputs(kind, { ...args, owner: `${PLACEHOLDER_STACK}/${name}` }) };
}

export function targetFromStack({ name, outs }: StackNode): InspectionTarget {
    return { name, inputs: inputsFromOutputs(outs), state: outs };
}

/** The options of a command that connects to the targets' cluster. They pin the host keys of a stack's nodes. */
export function callerFor(name: string, targets: readonly InspectionTarget[], run = new Run()): CallerOptions {
    const nodes = targets.flatMap(({ inputs, state }) => (state ? { ...inputs, ...state } : []));
    return { name, pinnedKeyAt: supplyHostKeys(run, nodes) };
}

/** Inspects all hosts and their clusters in parallel, and changes nothing. Calls `onProgress` as each completes. */
export async function inspect(
    targets: readonly InspectionTarget[],
    {
        timeout,
        onProgress,
        bootstrap = false,
    }: {
        readonly timeout: number;
        readonly bootstrap?: boolean;
        readonly onProgress: (label: string, completedCount: number, total: number) => void;
    },
): Promise<Inspection> {
    const run = new Run();
    const caller = callerFor("cluster", targets, run);
    const clusterArgs = distinctClusters(targets);
    let done = 0;
    const withProgress = async <T>(label: string, task: Promise<T>): Promise<T> => {
        const result = await task;
        done += 1;
        onProgress(label, done, targets.length + clusterArgs.length);
        return result;
    };
    try {
        const bootstrapReports = bootstrap ? await inspectBootstrap(targets, timeout) : undefined;
        if (bootstrapReports !== undefined) return { hosts: bootstrapReports, clusters: [] };
        const [hosts, clusters] = await Promise.all([
            Promise.all(targets.map((target) => withProgress(target.name, inspectHost(run, target, timeout)))),
            Promise.all(
                clusterArgs.map((cluster) => withProgress("the cluster", inspectCluster(cluster, timeout, caller))),
            ),
        ]);
        // Repeated advice is kept where the report prints it first, which is with the cluster.
        const describe = (error: unknown): string =>
            messageOf(isFailure(error) ? withAdviceOnce(run, "log", error) : error);
        const clusterReports = clusters.map((result) =>
            "failure" in result ? { error: describe(result.failure) } : result,
        );
        return {
            hosts: hosts.map((result) =>
                "failure" in result ? failedHostReport(result.identity, describe(result.failure)) : result,
            ),
            clusters: clusterReports,
        };
    } finally {
        closeAll();
    }
}

interface Failed {
    readonly failure: unknown;
}

type HostResult = HostReport | (Failed & { readonly identity: Pick<HostReport, "name" | "host" | "role"> });

async function inspectHost(run: Run, { name, inputs, state }: InspectionTarget, timeout: number): Promise<HostResult> {
    const { host, role, timeouts } = inputs;
    const identity = { name, host, role };
    const inputsWithTimeout = { ...inputs, timeouts: { ...timeouts, connect: timeout } };
    try {
        return deepPrintable(buildHostReport(identity, await dryRun(run, inputsWithTimeout, state)));
    } catch (error) {
        // The "helper" is the controller through which the cluster is accessed.
        if (!comesFrom(error, "helper-search")) return { identity, failure: error };
        const report = failedHostReport(identity, messageOf(error));
        const service = await probeService({ inputs: inputsWithTimeout, state: state ?? {} });
        return { ...report, clusterUnavailable: true, ...omitUndefined({ service }) };
    }
}

/** One `cluster` input per distinct cluster ID. Hosts without an ID are assumed to share one cluster. */
function distinctClusters(targets: readonly InspectionTarget[]): RawObject[] {
    const clusters = new Map(
        targets.map(({ inputs: { cluster }, state }) => [state?.clusterId ?? cluster.id, cluster] as const),
    );
    return [...clusters].map(([id, { controllers }]) => ({ controllers, id }));
}

async function inspectCluster(
    cluster: RawObject,
    timeout: number,
    caller: CallerOptions,
): Promise<Inspection["clusters"][number] | Failed> {
    try {
        const inputs = parseClusterQueryInputs({ cluster, timeout });
        const report = await queryCluster({ ...inputs, optional: false }, caller);
        return report ?? { error: "no controller is reachable" };
    } catch (error) {
        return { failure: error };
    }
}

/**
 * The overall result, for scripts. In order of precedence: `unknown` (an inspection failed), `refused` (`pulumi up`
 * would refuse an operation), `drift` (something differs or needs repair) and `as-described` (all nodes match their
 * inputs).
 */
export type InspectionOutcome = HostState;

export function summarizeInspection({ hosts, clusters }: Inspection): InspectionOutcome {
    const clusterReports = clusters.flatMap((cluster) => ("error" in cluster ? [] : [cluster]));
    if (clusterReports.length < clusters.length || hosts.some(({ state }) => state === "unknown")) return "unknown";
    // A ghost is an etcd member without a controller.
    if (hosts.some(({ state }) => state === "refused") || clusterReports.some(({ ghosts }) => ghosts.length > 0))
        return "refused";
    const isUpToDate =
        hosts.every(({ state }) => state === "as-described") &&
        clusterReports.every((report) => report.problems.length === 0);
    return isUpToDate ? "as-described" : "drift";
}
