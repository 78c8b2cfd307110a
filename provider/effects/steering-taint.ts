/** A `NoSchedule` taint keeps a pod off the successors while it is put back. The taint is its own record. */
import { Deadline } from "../basics/deadline";
import { settleAll } from "../basics/settle-all";
import { Queue } from "../basics/queue";
import { isSteeringTaint, STEERING_TAINT } from "../decide/host/taints";
import type { NodeObject } from "../model/cluster";
import { otherDrift } from "../model/drift";
import { isNodeOfStack } from "../model/membership/node-identity";
import { changeTaints } from "../stages/node/evict-taint";
import type { Operation } from "../stages/operation";
import { retryTransientApiErrors } from "../stages/stage";
import { type Effect, foundOnNode } from "./effect";

const CONCURRENCY = 4;

export const steeringTaintEffect: Effect<NodeObject> = {
    kind: "steering-taint",
    find: async (source) =>
        (await source.nodes())
            .filter(({ taints }) => taints.some(isSteeringTaint))
            .map((node) =>
                foundOnNode(
                    node,
                    node,
                    otherDrift(
                        `Node ${node.name} takes no new pods: an interrupted run left the taint ${STEERING_TAINT.key}`,
                    ),
                ),
            ),
    assess: (operation, node) => ({
        isInScope: isNodeOfStack(node, operation.inputs.owner),
        isOfThisRun: isAvoided(operation, node),
    }),
    settle: reconcileTaints,
};

/** Keeps new pods off the Nodes while `steer` runs. Concurrent calls share the taint, and the last one lifts it. */
export async function withSteeringTaint<T>(
    operation: Operation,
    nodes: readonly NodeObject[],
    steer: () => Promise<T>,
): Promise<T> {
    const { drainMemory, nodeName } = operation;
    drainMemory.avoidedNodes.set(
        nodeName,
        nodes.map(({ name }) => name),
    );
    try {
        await reconcileTaints(operation, nodes);
        return await steer();
    } finally {
        drainMemory.avoidedNodes.delete(nodeName);
        await reconcileTaints(operation, nodes);
    }
}

function isAvoided({ drainMemory }: Operation, { name }: NodeObject): boolean {
    return drainMemory.avoidedNodes.values().some((names) => names.includes(name));
}

async function reconcileTaints(operation: Operation, nodes: readonly NodeObject[]): Promise<void> {
    const queue = new Queue(CONCURRENCY);
    const update = (node: NodeObject): Promise<void> =>
        changeTaints({ ...operation, nodeName: node.name }, ({ taints }) => [
            ...taints.filter((taint) => !isSteeringTaint(taint)),
            ...(isAvoided(operation, node) ? [STEERING_TAINT] : []),
        ]);
    await retryTransientApiErrors("changing taints", Deadline.afterSeconds(operation.inputs.timeouts.api), () =>
        settleAll(...nodes.map((node) => queue.run(() => update(node)))),
    );
}
