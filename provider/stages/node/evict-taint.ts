/** `drain.evictTaint` removes the pods that a drain leaves running, such as those of DaemonSets. */
import { isDeepStrictEqual } from "node:util";
import type { Deadline, PollResult } from "../../basics/deadline";
import { ApiError } from "../../basics/errors";
import { formatCount, shortList } from "../../basics/text";
import { EVICT_TAINT_ANNOTATION, TAINTS_ANNOTATION } from "../../decide/host/names";
import { taintId, parseTaint, type TaintsChange } from "../../decide/host/taints";
import { hasWorkingKubelet } from "../../decide/health/readiness";
import type { NodeObject, NodeTaint } from "../../model/cluster";
import { tolerates } from "../../model/checks/system-pods";
import type { Operation } from "../operation";
import { loggedStage, onlyIf, type Outcome, nothingToDo } from "../stage";
import { withDrainPolicy } from "./drain-policy";
import { allowGracePeriods } from "./grace-periods";
import { isGone } from "../../decide/workloads/pod-outlook";

const STAGE = "tainting the Node";
const MAX_ATTEMPTS = 5;

/** Runs after the evictions, because Kubernetes ignores disruption budgets when it deletes pods for a taint. */
export const applyEvictTaint = onlyIf(
    ({ inputs }: Operation) => inputs.drain.evictTaint !== undefined,
    loggedStage(
        STAGE,
        ({ drain }) => drain.timeout,
        async (operation: Operation, deadline: Deadline) => {
            const taint = parseTaint(operation.inputs.drain.evictTaint ?? "");
            await operation.heldLock.assertHeld();
            await addTaint(operation, taint);
            const advice = "Check the finalizers and grace periods of these pods.";
            const poll = (): Promise<PollResult<Outcome>> => pollTaintEvictions(operation, taint, deadline);
            return withDrainPolicy(operation, { stage: STAGE, deadline, advice, poll });
        },
    ),
);

/**
 * Adds the taint and records it in an annotation for later removal, unless the Node already has the taint, possibly
 * from another client. The annotation is written first, so that a killed run leaves no untracked taint.
 */
async function addTaint(operation: Operation, taint: NodeTaint): Promise<void> {
    const { cluster, nodeName } = operation;
    const hasTaint = ({ taints }: NodeObject): boolean =>
        taints.some((existing) => taintId(existing) === taintId(taint));
    const node = await cluster.kube.node(nodeName);
    if (node === undefined || hasTaint(node)) return;
    await removeEvictTaint(operation, node);
    await cluster.kube.annotateNode(nodeName, { [EVICT_TAINT_ANNOTATION]: taintId(taint) });
    await changeTaints(operation, (current) => (hasTaint(current) ? current.taints : [...current.taints, taint]));
}

async function pollTaintEvictions(
    operation: Operation,
    taint: NodeTaint,
    deadline: Deadline,
): Promise<PollResult<Outcome>> {
    const {
        cluster: { kube },
        nodeName,
    } = operation;
    const [node, pods] = await Promise.all([kube.node(nodeName), kube.podsOn(nodeName)]);
    const willEvict = taint.effect === "NoExecute" && node !== undefined && hasWorkingKubelet(node);
    const remainingPods = pods.filter(
        (pod) => willEvict && !pod.mirror && !isGone(pod) && !tolerates(pod.tolerations ?? [], taint),
    );
    if (remainingPods.length === 0) return { done: taintId(taint) };
    const names = shortList(remainingPods.map(({ namespace, name }) => `${namespace}/${name}`));
    return {
        pendingReason: `${formatCount(remainingPods.length, "pod")} left: ${names}${allowGracePeriods(operation, remainingPods, deadline)}`,
    };
}

/**
 * Removes the eviction taint. The taint is read from the Node's annotation rather than from `drain.evictTaint`, which
 * may have changed since the drain.
 */
export async function removeEvictTaint(operation: Operation, node: NodeObject | undefined): Promise<void> {
    const recordedTaint = node?.annotations[EVICT_TAINT_ANNOTATION];
    if (recordedTaint === undefined) return;
    await operation.heldLock.assertHeld();
    await changeTaints(operation, ({ taints }) => taints.filter((taint) => taintId(taint) !== recordedTaint));
    await operation.cluster.kube.annotateNode(operation.nodeName, { [EVICT_TAINT_ANNOTATION]: null });
}

export async function changeTaints(
    operation: Pick<Operation, "cluster" | "nodeName">,
    change: (node: NodeObject) => readonly NodeTaint[],
): Promise<void> {
    await updateTaints(operation, STAGE, (node) => {
        const taints = change(node);
        // A concurrent drain may have made the same change.
        return { taints: isDeepStrictEqual(taints, node.taints) ? undefined : taints };
    });
}

/** Kubernetes itself sets and removes taints at any moment, so a conflict is retried. */
export async function updateTaints(
    { cluster: { kube }, nodeName }: Pick<Operation, "cluster" | "nodeName">,
    stage: string,
    plan: (node: NodeObject) => Partial<TaintsChange>,
): Promise<Outcome> {
    for (let attempt = 1; attempt <= MAX_ATTEMPTS; attempt += 1) {
        const node = await kube.node(nodeName);
        if (node === undefined) return nothingToDo("there is no Node");
        const { taints, annotation } = plan(node);
        if (taints === undefined && annotation === undefined) return nothingToDo("up to date");
        const annotations = annotation === undefined ? undefined : { [TAINTS_ANNOTATION]: annotation };
        if (await kube.taintNode(nodeName, taints ?? node.taints, node.resourceVersion, annotations)) return;
    }
    const what = `Node ${nodeName} was modified by another client during each of ${MAX_ATTEMPTS} attempts`;
    throw new ApiError({ stage, what, kind: "api-busy" });
}
