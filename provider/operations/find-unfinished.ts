/**
 * After a revert, the program equals the state, although a killed run may have changed a node. So with a live preview,
 * `diff` reads the cluster once per run, and refreshes the nodes on which an earlier run has left a trace.
 */
import { formatMessage } from "../basics/message";
import { externalHostOf } from "../adapters/k0s/api-address";
import { virtualAddressesOf } from "../adapters/k0s/network";
import type { Kube, LeaseObject } from "../adapters/kube";
import { checkOrWarn } from "../basics/best-effort";
import { Deadline, waitFor } from "../basics/deadline";
import { rowLog } from "../basics/diagnostics";
import { isFailure, reasonOf } from "../basics/errors";
import { silentLog } from "../basics/log";
import type { ClusterConnection } from "../cluster/helper";
import { type Traces, confirmsInterruption, judgeTraces, listEffectsOn } from "../decide/repair/traces";
import { withDrift } from "../decide/tasks/refresh";
import { unreachableHostAdvice } from "../decide/repair/refuse-repair";
import { findEffects, recordsOf } from "../effects";
import { LOCK_NAMESPACE, LOCK_SELECTOR } from "../lock/leases";
import { listLockTraces } from "../lock/read-locks";
import { isAnyHolderRunning, selectRecentLocks } from "../lock/running-update";
import { driftOf, includesDrift, otherDrift } from "../model/drift";
import { describeDrift } from "../model/drift-sentences";
import type { ObservedOutputs } from "../model/outputs";
import { parseUpgradeRecord } from "../model/versions/upgrade";
import type { Run } from "../run/run";
import { type NodeOutputs, diagnosticRowOf, withAddedDrift } from "../state/outputs";
import { claimAbandonedJoins, claimUncheckedJoins } from "./inventory/join-drift";
import { readStoredNodes } from "./inventory/lists";
import { pickObservedOutputs } from "./observed-outputs";
import { read } from "./read";
import { READ_CLUSTER_SECONDS } from "./reconcile/probe-host";
import { newNode, readOnlyRequestOf } from "./reconcile/session";
import { openTarget, probeBriefly, logOf, shortTimeoutSeconds } from "./reconcile/target";
import { withClusterOf } from "./reconcile/with-cluster-of";

const PROBE_SECONDS = 10;
const INTERRUPTED_DRIFT = otherDrift("an earlier operation on this node did not complete");

/** `busy`: a preview runs beside an update of its stack, whose changes are not unfinished. Undefined: the cluster is unreachable. */
type Finding = Traces | "busy" | undefined;

const tracesByCluster = (): Map<string | undefined, Promise<Finding>> => new Map();

function readTracesOnce(run: Run, olds: NodeOutputs): Promise<Finding> {
    const byCluster = run.memoryOf(tracesByCluster);
    return byCluster.getOrInsertComputed(olds.clusterId, () => readTraces(run, olds));
}

async function readTraces(run: Run, olds: NodeOutputs): Promise<Finding> {
    const log = rowLog(diagnosticRowOf(olds), "info");
    const startedAt = performance.now();
    try {
        const inputs = run.storedInputs(olds);
        const node = newNode(run, inputs, olds);
        // Nothing is changed, so a controller may serve as its own helper.
        const self = inputs.role === "worker" ? [] : [{ host: inputs.host, connection: inputs.connection }];
        const candidates = [...self, ...readOnlyRequestOf(node).candidates];
        // A cluster is slowest after a killed join, which is also when this read matters most.
        const stored = await readStoredNodes(run, olds.owner);
        const limit = "nodes" in stored && stored.pendingCreates.length > 0 ? Infinity : READ_CLUSTER_SECONDS;
        const readPatiently = <T>(action: (cluster: ClusterConnection) => Promise<T>): Promise<T> =>
            withClusterOf(
                node,
                Deadline.afterSeconds(shortTimeoutSeconds(inputs)),
                (cluster) =>
                    waitFor({
                        stage: "inspecting the cluster",
                        deadline: Deadline.afterSeconds(Math.min(inputs.timeouts.api, limit)),
                        poll: async () => ({ done: await action(cluster) }),
                    }),
                { candidates, unresponsiveHosts: run.unresponsiveHosts },
            );
        const { traces, recentLocks } = await readPatiently(({ kube, config }) => {
            run.outputs.sharedApiHosts.set(
                olds.clusterId,
                virtualAddressesOf(config).concat(externalHostOf(config) ?? []),
            );
            return listTraces(kube, olds.owner);
        });
        const mayBeBusy = recentLocks.length > 0 && isPreview(run, olds);
        if (!mayBeBusy || !(await readPatiently(({ kube }) => isAnyHolderRunning(kube, recentLocks)))) return traces;
        log.line(
            "another update of this stack is running, so this preview may show what that update is changing",
            "quiet",
        );
        return "busy";
    } catch (error) {
        // A preview's other checks then need not wait for the same hosts.
        if (isFailure(error) && isPreview(run, olds))
            for (const host of error.details.hostsOutOfReach ?? [])
                run.unresponsiveHosts.markUnresponsive(host, startedAt);
        log.warn(
            formatMessage({
                what: "the cluster cannot be read, so it is not checked for changes that an interrupted run left unfinished",
                evidence: reasonOf(error),
            }),
        );
        return undefined;
    }
}

function isPreview({ program }: Run, olds: NodeOutputs): boolean {
    return program.intentOf(olds)?.phase !== "update";
}

async function listTraces(kube: Kube, owner: string): Promise<{ traces: Traces; recentLocks: LeaseObject[] }> {
    const objects = { nodes: await kube.nodes(), etcdMembers: await kube.etcdMembers() };
    const leases = await kube.leases(LOCK_NAMESPACE, LOCK_SELECTOR);
    const annotations = await kube.clusterAnnotations();
    const source = { ...recordsOf(kube, objects), clusterAnnotations: () => Promise.resolve(annotations) };
    const isUpgrading = parseUpgradeRecord(annotations) !== undefined;
    return {
        traces: { ...objects, locks: leases.flatMap(listLockTraces), isUpgrading, effects: await findEffects(source) },
        recentLocks: selectRecentLocks(leases, owner, kube.now()),
    };
}

/** The node's outputs with the drift that makes `up` settle it, or undefined if there is nothing to settle. */
export async function refreshIfUnfinished(
    run: Run,
    id: string,
    olds: NodeOutputs,
    isReplaced: () => boolean,
): Promise<ObservedOutputs | undefined> {
    // Read before this run's first change, even if this node has no use for the result.
    const traces = await readTracesOnce(run, olds);
    if (traces === "busy") return undefined;
    const abandoned = await (traces ? claimAbandonedJoins(run, olds, traces) : claimUncheckedJoins(run, olds));
    const observed = await refreshNode({ run, id, olds, isReplaced }, traces);
    // The create of a replacement, or a resumed join, removes the abandoned joins too.
    if (abandoned.length === 0 || olds.status === "joining" || isReplaced()) return observed;
    const outs = observed ?? pickObservedOutputs(olds);
    const added = abandoned.filter((entry) => !includesDrift(outs.drift, entry));
    return added.reduce(withAddedDrift, outs);
}

async function refreshNode(
    { run, id, olds, isReplaced }: { run: Run; id: string; olds: NodeOutputs; isReplaced: () => boolean },
    traces: Traces | undefined,
): Promise<ObservedOutputs | undefined> {
    const verdict = judgeTraces(olds, traces);
    if (verdict === "clean" || olds.status === "joining" || isReplaced()) return undefined;
    const inputs = run.storedInputs(olds);
    if (verdict === "ask-host") {
        // One warning from `readTraces` is enough for a preview, which need not wait for the same host twice either.
        const hasWarned = traces === undefined && isPreview(run, olds);
        if (hasWarned && run.unresponsiveHosts.has(olds.host)) return undefined;
        const probe = probeBriefly(openTarget({ inputs, state: olds }), inputs, PROBE_SECONDS);
        const host = await checkOrWarn(
            hasWarned ? silentLog : logOf(inputs),
            "its host for an interrupted operation",
            probe,
        );
        if (host === undefined || !confirmsInterruption(host, olds, traces)) return undefined;
    }
    const effects = traces ? listEffectsOn(olds, traces) : [];
    // A node that is gone from its host and its cluster must join again.
    const { props = withDrift(olds, "degraded", [INTERRUPTED_DRIFT], "erase") } = await read(run, id, olds);
    // An update of an unreachable host fails. Only what also affects other nodes justifies that.
    const isUnreachable = props.status === "unreachable";
    const isHarmless = effects.every(({ kind }) => kind !== "move" && kind !== "settings");
    if (isUnreachable && isHarmless && verdict === "unfinished") {
        // A failed refresh is no evidence of a dead host, which the user may be advised to remove.
        const [problem, advice] = includesDrift(props.drift, driftOf("unchecked"))
            ? ["the node could not be checked", "Run again once its host and a controller can be used."]
            : ["its host is unreachable", unreachableHostAdvice(olds.host)];
        const what = `${describeDrift(INTERRUPTED_DRIFT)}, and ${problem}`;
        const evidence = effects.map(({ drift }) => describeDrift(drift));
        logOf(inputs).warn(formatMessage({ what, evidence, advice }));
        return undefined;
    }
    const outs = isUnreachable ? olds : props;
    const drift = effects.length > 0 ? effects.map((effect) => effect.drift) : [INTERRUPTED_DRIFT];
    return pickObservedOutputs(
        outs.drift.length > 0 ? outs : withDrift(outs, "degraded", drift, isUnreachable ? undefined : "none"),
    );
}
