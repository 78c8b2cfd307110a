/**
 * Keeps a rolling update from continuing past a node that it has broken (safety.md 36).
 *
 * One node's part of a rolling update is called its "turn". When w1's turn begins, its Node gets an annotation for each
 * kind of work (`TurnKind`): upgrade, maintenance or restart. The annotations are removed only once w1 has recovered.
 * If the run fails before that, they remain and block w2's update, even in a later run.
 */
import type { Annotations } from "../adapters/kube";
import type { Deadline } from "../basics/deadline";
import { findNodeOrEtcdMember } from "../decide/rollout/unfinished-update";
import { parseOwner } from "../model/program/owner";
import { TURN_ANNOTATIONS, type TurnKind } from "../model/rollout/rollout-turn";
import { type HostOperation, runsWorkloads, type Operation } from "./operation";
import { updateMarker } from "./record-operation";
import { stage } from "./stage";

/**
 * Sets the annotations for `work`. Also saves the "baseline", the node's health before the change, so that a later run
 * can compare against it. The baseline is stored in the host's marker.
 */
export const recordRolloutTurn = stage(
    "recording the change",
    ({ timeouts }) => timeouts.api,
    async (
        operation: HostOperation,
        work: readonly TurnKind[],
        { isFirstChange }: { isFirstChange: boolean },
        deadline: Deadline,
    ) => {
        await operation.heldLock.assertHeld();
        // If the node has not been changed yet, it is still safe to abort for a cancelled Pulumi run.
        if (isFirstChange) operation.throwIfStopped();
        await updateMarker(operation, {}, deadline);
        const { k0s, owner } = operation.inputs;
        // An upgrade is annotated with its target version, and a restart with the stack that requested it.
        const annotationValues = { upgrade: k0s.version ?? "", maintenance: "true", restart: parseOwner(owner).stack };
        await setTurnAnnotations(operation, work, (kind) => annotationValues[kind]);
    },
    { retriesApi: true },
);

/** Sets one annotation for each kind of work. The value `null` deletes the annotation. */
export async function setTurnAnnotations(
    operation: Operation,
    work: readonly TurnKind[],
    valueOf: (work: TurnKind) => string | null,
): Promise<void> {
    if (work.length === 0) return;
    const annotations = Object.fromEntries(work.map((kind) => [TURN_ANNOTATIONS[kind], valueOf(kind)]));
    await annotateNodeOrMember(operation, annotations);
}

/** Annotates the Node. A controller without a kubelet has no Node, so its EtcdMember object is annotated instead. */
export async function annotateNodeOrMember(operation: Operation, annotations: Annotations): Promise<void> {
    const { cluster, nodeName } = operation;
    const object = findNodeOrEtcdMember({ ...operation, cluster: operation.clusterFacts });
    if (!runsWorkloads(operation))
        return object && cluster.kube.patchEtcdMember(object.name, object.uid, { annotations });
    if ((await cluster.kube.node(nodeName)) !== undefined) await cluster.kube.annotateNode(nodeName, annotations);
}
