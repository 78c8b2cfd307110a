/**
 * The pull pods of one drain on one Node. An annotation on that Node records them, so that no run has to list the pods
 * of the whole cluster.
 */
import { Deadline } from "../basics/deadline";
import { shortHash } from "../basics/hash";
import { PULL_LABEL } from "../model/drains/pod-start";
import { otherDrift } from "../model/drift";
import { isNodeOfStack } from "../model/membership/node-identity";
import type { NodeObject } from "../model/cluster";
import type { Operation } from "../stages/operation";
import { retryTransientApiErrors } from "../stages/stage";
import { type Effect, foundOnNode } from "./effect";

const PULL_ANNOTATION_PREFIX = "pulumi-mke/pull-";

interface PullRecord {
    readonly node: NodeObject;
    readonly drainId: string;
}

export const pullEffect: Effect<PullRecord> = {
    kind: "pull",
    find: async (source) =>
        (await source.nodes()).flatMap((node) =>
            Object.entries(node.annotations)
                .filter(([key]) => key.startsWith(PULL_ANNOTATION_PREFIX))
                .map(([key, drained]) =>
                    foundOnNode(
                        node,
                        { node, drainId: key.slice(PULL_ANNOTATION_PREFIX.length) },
                        otherDrift(
                            `Node ${node.name} may still have pods that pulled images for the drain of ${drained}`,
                        ),
                    ),
                ),
        ),
    assess: ({ inputs, drainMemory }, { node, drainId }) => ({
        isInScope: isNodeOfStack(node, inputs.owner),
        isOfThisRun: drainMemory.runningPulls.has(drainId),
    }),
    async settle(operation, records) {
        for (const record of records) await deletePullPods(operation, record);
    },
};

/** Records that `pull` may create pull pods with this `drainId` on the Nodes, and deletes them when it has ended. */
export async function withPullPods<T>(
    operation: Operation,
    nodes: readonly NodeObject[],
    pull: (drainId: string) => Promise<T>,
): Promise<T> {
    const { cluster, drainMemory, id, nodeName } = operation;
    // Unique, so that an operation that settles a dead run's record cannot delete the pods of a retry.
    const drainId = shortHash(id);
    drainMemory.runningPulls.add(drainId);
    try {
        for (const { name } of nodes)
            await retrying(operation, () =>
                cluster.kube.annotateNode(name, { [PULL_ANNOTATION_PREFIX + drainId]: nodeName }),
            );
        return await pull(drainId);
    } finally {
        drainMemory.runningPulls.delete(drainId);
        for (const node of nodes) await deletePullPods(operation, { node, drainId });
    }
}

/** A pull pod has no container and no volume, so it needs no grace period. */
function deletePullPods(operation: Operation, { node, drainId }: PullRecord): Promise<void> {
    const { kube } = operation.cluster;
    return retrying(operation, async () => {
        for (const pod of await kube.podsOn(node.name))
            if (pod.labels?.[PULL_LABEL] === drainId) await kube.deletePod(pod, 0);
        if ((await kube.node(node.name)) !== undefined)
            await kube.annotateNode(node.name, { [PULL_ANNOTATION_PREFIX + drainId]: null });
    });
}

function retrying({ inputs }: Operation, attempt: () => Promise<void>): Promise<void> {
    return retryTransientApiErrors("managing pull pods", Deadline.afterSeconds(inputs.timeouts.api), attempt);
}
