/**
 * Records that a rolling update has reached this node (its "turn"). Saves the node's previous health in the host's
 * marker file, `/etc/pulumi-mke/node.json`, and sets annotations that block other nodes' updates until this node has
 * recovered (safety.md 36).
 */
import type { Annotations } from "../adapters/kube";
import type { Deadline } from "../basics/deadline";
import { findAnnotatedObject, unfinishedWorkOnNode } from "../decide/state/unfinished-turn";
import { parseOwner } from "../model/owner";
import { TURN_ANNOTATIONS, type TurnKind } from "../model/rollout-turn";
import { type HostOperation, nodeInCluster, runsWorkloads } from "./operation";
import { saveProgressToMarker } from "./record-operation";
import { stage } from "./stage";

export const recordRolloutTurn = stage(
    "recording the change",
    ({ timeouts }) => timeouts.api,
    async (operation: HostOperation, work: readonly TurnKind[], isFirstChange: boolean, deadline: Deadline) => {
        await operation.heldLock.assertHeld();
        if (isFirstChange) operation.throwIfStopped?.();
        await saveProgressToMarker(operation, deadline);
        const { k0s, owner } = operation.inputs;
        // An upgrade is annotated with its target version, and a restart with the stack that requested it.
        const annotationValues = { upgrade: k0s.version ?? "", maintenance: "true", restart: parseOwner(owner).stack };
        await setTurnAnnotations(operation, work, (kind) => annotationValues[kind]);
    },
    { retriesApi: true },
);

/**
 * Removes the annotations, which unblocks the other nodes. The next write of the marker file drops the saved health.
 */
export const releaseRolloutTurn = stage(
    "completing the change",
    ({ timeouts }) => timeouts.api,
    async (operation: HostOperation, work: readonly TurnKind[]) => {
        await operation.heldLock.assertHeld();
        await setTurnAnnotations(operation, [...work, ...unfinishedWorkOnNode(nodeInCluster(operation))], () => null);
        operation.progress.isVerified = true;
    },
    { retriesApi: true },
);

async function setTurnAnnotations(
    operation: HostOperation,
    work: readonly TurnKind[],
    valueOf: (work: TurnKind) => string | null,
): Promise<void> {
    if (work.length > 0)
        await annotateNodeOrMember(
            operation,
            Object.fromEntries(work.map((kind) => [TURN_ANNOTATIONS[kind], valueOf(kind)])),
        );
}

/** Annotates the Node, or the EtcdMember of a controller without one. */
export async function annotateNodeOrMember(operation: HostOperation, annotations: Annotations): Promise<void> {
    const { cluster, nodeName } = operation;
    const object = findAnnotatedObject(nodeInCluster(operation));
    if (!runsWorkloads(operation))
        return object && cluster.kube.patchEtcdMember(object.name, object.uid, { annotations });
    if ((await cluster.kube.node(nodeName)) !== undefined) await cluster.kube.annotateNode(nodeName, annotations);
}
