/**
 * If a run removes several nodes, a pod that is evicted from the first could land on the second and be evicted again.
 * A `PreferNoSchedule` taint on the departing Nodes sends it to a Node that stays, if one has room. With
 * `defaults: "v1"`, the same goes for the Nodes that still await their upgrade or maintenance.
 */
import { bestEffort } from "../../basics/best-effort";
import { Queue } from "../../basics/queue";
import { settleAll } from "../../basics/settle-all";
import { OWNER_ANNOTATION } from "../../decide/host/names";
import { DEPARTING_TAINT, hasDepartingTaint } from "../../decide/host/taints";
import { nodeNamesAwaitingDrain } from "../../decide/workloads/awaited-drains";
import type { NodeObject } from "../../model/cluster";
import { parseOwner } from "../../model/owner";
import type { Operation } from "../operation";
import { nothingToDo, stage } from "../stage";
import { leavingNamesOf } from "../workloads/leaving-nodes";
import { changeTaints } from "./evict-taint";

const CONCURRENCY = 4;

type TaintContext = Pick<Operation, "cluster" | "inputs">;

/** Also lifts the taint from the Nodes that are no longer departing, as after the revert of a killed run. */
export const taintDepartingNodes = stage(
    "tainting the other departing Nodes",
    ({ timeouts }) => timeouts.api,
    async (operation: Operation) => {
        const names = [...leavingNamesOf(operation), ...listAwaitingDrain(operation)];
        if (!mayHaveTaints(operation) && names.every((name) => name === operation.nodeName))
            return nothingToDo("no other node leaves");
        if (operation.drainMemory) operation.drainMemory.hasTaintedNodes = true;
        const others = (await operation.cluster.kube.nodes()).filter(({ name }) => name !== operation.nodeName);
        await setTaints(operation, others, names);
    },
    { retriesApi: true },
);

/**
 * Lifts the taints if the run removes no further node: this removal has failed, or no other is under way. A departing
 * node can outlive the run, for example under `--target` or `retainOnDelete`.
 */
export async function liftDepartingTaints(operation: Operation, { hasFailed }: { hasFailed: boolean }): Promise<void> {
    if (!mayHaveTaints(operation)) return;
    const lift = async (): Promise<void> => {
        const nodes = await operation.cluster.kube.nodes();
        const otherRemovals = operation.departures().inFlightNodeNames.filter((name) => name !== operation.nodeName);
        if (hasFailed || !nodes.some(({ name }) => otherRemovals.includes(name))) await setTaints(operation, nodes, []);
    };
    await bestEffort(lift());
}

/** For the end of a rolling update, whose last nodes may have been deferred, cancelled or left out by `--target`. */
export async function liftAllTaints(context: TaintContext): Promise<void> {
    await setTaints(context, await context.cluster.kube.nodes(), []);
}

function listAwaitingDrain({ clusterFacts, departures, drainMemory, handover }: Operation): string[] {
    if (handover !== undefined) return [];
    return nodeNamesAwaitingDrain(clusterFacts.nodes, departures().declaredNodes).filter(
        (name) => drainMemory?.cordonedNames.has(name) !== true,
    );
}

function mayHaveTaints({ drainMemory, clusterFacts }: Operation): boolean {
    return drainMemory?.hasTaintedNodes === true || clusterFacts.nodes.some(hasDepartingTaint);
}

/** Leaves the Nodes of other stacks alone. */
async function setTaints(
    operation: TaintContext,
    nodes: readonly NodeObject[],
    taintedNames: readonly string[],
): Promise<void> {
    const { stack } = parseOwner(operation.inputs.owner);
    const departingNames = new Set(taintedNames);
    const queue = new Queue(CONCURRENCY);
    const update = ({ name }: NodeObject): Promise<void> =>
        changeTaints({ ...operation, nodeName: name }, ({ taints }) => [
            ...taints.filter(({ key }) => key !== DEPARTING_TAINT.key),
            ...(departingNames.has(name) ? [DEPARTING_TAINT] : []),
        ]);
    const outdatedNodes = nodes
        .filter((node) => hasDepartingTaint(node) !== departingNames.has(node.name))
        .filter(({ annotations }) => parseOwner(annotations[OWNER_ANNOTATION] ?? "").stack === stack);
    await settleAll(...outdatedNodes.map((node) => queue.run(() => update(node))));
}
