/**
 * If a run removes several nodes, a pod that is evicted from the first could land on the second and be evicted again.
 * A `PreferNoSchedule` taint on the departing Nodes sends it to a Node that stays, if one has room.
 * The same goes for the Nodes that still await their upgrade or maintenance.
 */
import { Deadline } from "../basics/deadline";
import { Queue } from "../basics/queue";
import { settleAll } from "../basics/settle-all";
import { DEPARTING_TAINT, hasDepartingTaint } from "../decide/host/taints";
import { nodeNamesAwaitingDrain } from "../decide/workloads/awaited-drains";
import type { NodeObject } from "../model/cluster";
import { otherDrift } from "../model/drift";
import { isNodeOfStack } from "../model/membership/node-identity";
import { changeTaints } from "../stages/node/evict-taint";
import type { Operation } from "../stages/operation";
import { nothingToDo, retryTransientApiErrors, stage } from "../stages/stage";
import { leavingNamesOf } from "../stages/workloads/leaving-nodes";
import { type Effect, foundOnNode } from "./effect";

const CONCURRENCY = 4;

export const softTaintEffect: Effect<NodeObject> = {
    kind: "soft-taint",
    find: async (source) =>
        (await source.nodes())
            .filter(hasDepartingTaint)
            .map((node) =>
                foundOnNode(node, node, otherDrift(`Node ${node.name} still has the taint of an interrupted drain`)),
            ),
    assess: (operation, node) => ({
        isInScope: isNodeOfStack(node, operation.inputs.owner),
        isOfThisRun: operation.drainMemory.softTaints.has(node.name),
    }),
    settle: (operation, nodes) =>
        retryTransientApiErrors("lifting taints", Deadline.afterSeconds(operation.inputs.timeouts.api), () =>
            setTaints(operation, nodes, false),
        ),
};

export const taintDepartingNodes = stage(
    "tainting the other departing Nodes",
    ({ timeouts }) => timeouts.api,
    async (operation: Operation) => {
        const names = new Set([...leavingNamesOf(operation), ...listAwaitingDrain(operation)]);
        names.delete(operation.nodeName);
        if (names.size === 0) return nothingToDo("no other node leaves");
        const nodes = await operation.cluster.kube.nodes();
        await setTaints(
            operation,
            nodes.filter((node) => names.has(node.name) && isNodeOfStack(node, operation.inputs.owner)),
            true,
        );
    },
    { retriesApi: true },
);

function listAwaitingDrain({ clusterFacts, departures, drainMemory, handover }: Operation): string[] {
    if (handover !== undefined) return [];
    return nodeNamesAwaitingDrain(clusterFacts.nodes, departures().declaredNodes).filter(
        (name) => !drainMemory.cordonedNames.has(name),
    );
}

async function setTaints(operation: Operation, nodes: readonly NodeObject[], isTainted: boolean): Promise<void> {
    // A concurrent operation may decide otherwise before a Node's update has left the queue.
    const wanted = operation.drainMemory.softTaints;
    for (const { name } of nodes) wanted.set(name, isTainted);
    const queue = new Queue(CONCURRENCY);
    const update = ({ name }: NodeObject): Promise<unknown> =>
        changeTaints({ ...operation, nodeName: name }, ({ taints }) => [
            ...taints.filter(({ key }) => key !== DEPARTING_TAINT.key),
            ...(wanted.get(name) === true ? [DEPARTING_TAINT] : []),
        ]);
    const outdatedNodes = nodes.filter((node) => hasDepartingTaint(node) !== isTainted);
    await settleAll(...outdatedNodes.map((node) => queue.run(() => update(node))));
}
