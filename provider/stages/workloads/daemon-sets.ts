import { describeHomeless, findHomeless } from "../../decide/workloads/daemon-sets";
import { workingDaemonSets } from "../../decide/workloads/losses";
import { protectsWorkloads } from "../../decide/workloads/protection";
import { expectsNewNode } from "../../decide/workloads/successors";
import type { NodeObject } from "../../model/cluster";
import { readSystemFacts } from "../health/measure";
import { remainingOf } from "./leaving-nodes";
import type { Subject } from "./refuse-losses";

/** In a preview: the run may add or edit a Node before this removal. */
export function mayNodesChange({ clusterFacts, departures, handover, isDryRun = false }: Subject): boolean {
    return (
        isDryRun &&
        (handover?.kind === "replacement" ||
            handover?.mayOtherNodesChange === true ||
            expectsNewNode(clusterFacts, departures()))
    );
}

/** Warns of each DaemonSet that works on the leaving Node, and will have no pod after the run. */
export async function warnOfHomelessDaemonSets(operation: Subject, node: NodeObject): Promise<void> {
    const { cluster, clusterFacts, handover, log, isDryRun = false } = operation;
    if (!protectsWorkloads(handover) || handover.kind === "delete-first" || handover.partialDestroy?.isTeardown) return;
    const mayChange = mayNodesChange(operation);
    // The new Nodes may have got labels since the facts were gathered.
    const nodes = remainingOf(operation, isDryRun ? clusterFacts.nodes : await cluster.kube.nodes());
    if (nodes.length === 0 && !mayChange) return;
    const homeless = findHomeless(await cluster.kube.system.daemonSets(), node, { nodes, mayChange });
    if (homeless.length === 0) return;
    const working = workingDaemonSets(await readSystemFacts(cluster, node));
    for (const daemonSet of homeless.filter(({ name }) => working.includes(name)))
        log.warn(describeHomeless(daemonSet, node.name));
}
