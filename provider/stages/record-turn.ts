/**
 * Records that a rolling update has reached this node (its "turn"). Saves the node's previous health in the host's
 * marker file, `/etc/pulumi-mke/node.json`, and sets annotations that block other nodes' updates until this node has
 * recovered (safety.md 36).
 */
import type { Annotations } from "../adapters/kube";
import type { Deadline } from "../basics/deadline";
import { annotatedObject, ownUnfinishedWork } from "../decide/state/unfinished-turn";
import { partsOf } from "../model/owner";
import { TURN_ANNOTATIONS, type WorkKind } from "../model/turn";
import { type HostOperation, nodeInCluster, runsWorkloads } from "./operation";
import { noteProgress } from "./record-operation";
import { stage } from "./stage";

export const recordTurn = stage(
    "recording the change",
    ({ timeouts }) => timeouts.api,
    async (operation: HostOperation, work: readonly WorkKind[], isFirstChange: boolean, deadline: Deadline) => {
        await operation.held.assertHeld();
        if (isFirstChange) operation.throwIfStopped?.();
        await noteProgress(operation, deadline);
        const { k0s, owner } = operation.inputs;
        const values = { upgrade: k0s.version ?? "", maintenance: "true", restart: partsOf(owner).stack };
        await annotateWork(operation, work, (one) => values[one]);
    },
    { retriesApi: true },
);

/**
 * Removes the annotations, which unblocks the other nodes. The next write of the marker file drops the saved health.
 */
export const releaseTurn = stage(
    "completing the change",
    ({ timeouts }) => timeouts.api,
    async (operation: HostOperation, work: readonly WorkKind[]) => {
        await operation.held.assertHeld();
        await annotateWork(operation, [...work, ...ownUnfinishedWork(nodeInCluster(operation))], () => null);
        operation.progress.isProven = true;
    },
    { retriesApi: true },
);

async function annotateWork(
    operation: HostOperation,
    work: readonly WorkKind[],
    valueOf: (work: WorkKind) => string | null,
): Promise<void> {
    if (work.length > 0)
        await annotateProgress(operation, Object.fromEntries(work.map((one) => [TURN_ANNOTATIONS[one], valueOf(one)])));
}

/** Annotates the Node, or the EtcdMember of a controller without one. */
export async function annotateProgress(operation: HostOperation, annotations: Annotations): Promise<void> {
    const { cluster, nodeName } = operation;
    const object = annotatedObject(nodeInCluster(operation));
    if (!runsWorkloads(operation))
        return object && cluster.kube.patchEtcdMember(object.name, object.uid, { annotations });
    if ((await cluster.kube.node(nodeName)) !== undefined) await cluster.kube.annotateNode(nodeName, annotations);
}
