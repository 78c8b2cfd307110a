/**
 * After a revert, the program equals the state, although a killed run may have changed a node. So with a live preview,
 * `diff` reads the cluster once per run, and refreshes the nodes on which an earlier run has left a trace.
 */
import { bestEffort } from "../basics/best-effort";
import { Deadline, awaitWithDeadline } from "../basics/deadline";
import { rowLog } from "../basics/diagnostics";
import { TimeoutError, reasonOf } from "../basics/errors";
import type { ClusterConnection } from "../cluster/controller";
import { withCluster } from "../cluster/with-cluster";
import {
    type Traces,
    confirmsInterruption,
    describeAbandonedJoin,
    findAbandonedJoins,
    judgeTraces,
    listEffectsOn,
} from "../decide/state/traces";
import { withDrift } from "../decide/tasks/refresh";
import { unreachableHostAdvice } from "../decide/tasks/update";
import { findEffects, recordsOf } from "../effects";
import { LOCK_NAMESPACE, LOCK_SELECTOR } from "../lock/leases";
import { listLockTraces } from "../lock/read-locks";
import { otherDrift } from "../model/drift";
import type { ObservedOutputs } from "../model/outputs";
import { parseUpgradeRecord } from "../model/upgrade";
import type { Run } from "../run/run";
import { type NodeOutputs, diagnosticRowOf, inputsFromOutputs } from "../state/outputs";
import { pickObservedOutputs } from "./observed-outputs";
import { read } from "./read";
import { clusterPinsOf, listHelperCandidates, newNode } from "./reconcile/session";
import { readStoredOutputs } from "./reconcile/stored-outputs";
import { openTarget, probeBriefly, logOf } from "./reconcile/target";

const READ_SECONDS = 10;
const INTERRUPTED_DRIFT = otherDrift("an earlier operation on this node did not complete");

const tracesByRun = new WeakMap<Run, Map<string | undefined, Promise<Traces | undefined>>>();

/** Undefined if the cluster is unreachable. */
function readTracesOnce(run: Run, olds: NodeOutputs): Promise<Traces | undefined> {
    const byCluster = tracesByRun.get(run) ?? new Map<string | undefined, Promise<Traces | undefined>>();
    tracesByRun.set(run, byCluster);
    const traces = byCluster.get(olds.clusterId) ?? readTraces(run, olds);
    byCluster.set(olds.clusterId, traces);
    return traces;
}

async function readTraces(run: Run, olds: NodeOutputs): Promise<Traces | undefined> {
    const log = rowLog(diagnosticRowOf(olds), "info");
    const deadline = Deadline.afterSeconds(READ_SECONDS);
    const timeoutError = (): TimeoutError =>
        new TimeoutError({ stage: "inspecting the cluster", what: "no response in time" });
    try {
        const inputs = inputsFromOutputs(olds);
        const node = newNode(run, inputs, olds);
        // Nothing is changed, so a controller may serve as its own helper.
        const self = inputs.role === "worker" ? [] : [{ host: inputs.host, connection: inputs.connection }];
        const request = {
            candidates: [...self, ...listHelperCandidates(node, olds.clusterId)],
            expectedCluster: clusterPinsOf(node),
            dataDir: inputs.dataDir,
            k0sPath: inputs.k0s.installPath,
            isReadOnlyCaller: true,
        };
        const traces = await awaitWithDeadline(deadline, withCluster(request, deadline, listTraces), timeoutError);
        const joins = findAbandonedJoins(traces, olds.owner, run.departures(olds.clusterId ?? "").declaredNodes);
        const stored = joins.length === 0 ? [] : await readStoredOutputs(run, olds.owner, olds.clusterId);
        for (const join of joins)
            if (stored?.some(({ host }) => host === join.target) !== true) log.warn(describeAbandonedJoin(join));
        return traces;
    } catch (error) {
        log.line(`not checked for changes that an interrupted run left unfinished: ${reasonOf(error)}`, "quiet");
        return undefined;
    }
}

async function listTraces({ kube }: ClusterConnection): Promise<Traces> {
    const objects = { nodes: await kube.nodes(), etcdMembers: await kube.etcdMembers() };
    const locks = (await kube.leases(LOCK_NAMESPACE, LOCK_SELECTOR)).flatMap(listLockTraces);
    const annotations = await kube.clusterAnnotations();
    const source = { ...recordsOf(kube, objects), clusterAnnotations: () => Promise.resolve(annotations) };
    const isUpgrading = parseUpgradeRecord(annotations) !== undefined;
    return { ...objects, locks, isUpgrading, effects: await findEffects(source) };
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
    const verdict = judgeTraces(olds, traces);
    if (verdict === "clean" || olds.status === "joining" || isReplaced()) return undefined;
    const inputs = inputsFromOutputs(olds);
    if (verdict === "ask-host") {
        const host = await bestEffort(probeBriefly(openTarget({ inputs, state: olds }), inputs, READ_SECONDS));
        if (host === undefined || !confirmsInterruption(host, olds, traces)) return undefined;
    }
    const effects = traces ? listEffectsOn(olds, traces) : [];
    const { props = olds } = await read(run, id, olds);
    // An update of an unreachable host fails. Only what also affects other nodes justifies that.
    const isUnreachable = props.status === "unreachable";
    const isHarmless = effects.every(({ kind }) => kind !== "move" && kind !== "settings");
    if (isUnreachable && isHarmless && verdict === "unfinished") {
        const what = `${INTERRUPTED_DRIFT.message}, and its host is unreachable`;
        const details = effects.map(({ drift }) => `; ${drift.message}`).join("");
        logOf(inputs).warn(`${what}${details}. ${unreachableHostAdvice(olds.host)}`);
        return undefined;
    }
    const outs = isUnreachable ? olds : props;
    const drift = effects.length > 0 ? effects.map((effect) => effect.drift) : [INTERRUPTED_DRIFT];
    return pickObservedOutputs(outs.drift.length > 0 ? outs : withDrift(outs, "degraded", drift));
}
