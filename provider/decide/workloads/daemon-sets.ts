/** Finds the DaemonSets that lose their last Node in a run. No drain notices that, because their pods are not evicted. */
import { formatMessage } from "../../basics/message";
import type { DaemonSet } from "../../model/checks/system-pods";
import type { NodeObject } from "../../model/cluster";
import { shouldRunOnNode } from "../health/system-pods";
import { lastingTaints } from "../undeclared/node-metadata";
import { selectsOnly } from "./placement";

export interface RemainingNodes {
    readonly nodes: readonly NodeObject[];
    /** In a preview: the run may still add or edit a Node, which can then have any label but another Node's name. */
    readonly mayChange: boolean;
}

/** The DaemonSets that are meant for the leaving Node, and for none of the remaining Nodes. */
export function findHomeless(
    daemonSets: readonly DaemonSet[],
    leaving: NodeObject,
    { nodes, mayChange }: RemainingNodes,
): DaemonSet[] {
    const fits = (daemonSet: DaemonSet, node: NodeObject): boolean =>
        shouldRunOnNode(daemonSet, { ...node, taints: lastingTaints(node) });
    return daemonSets.filter(
        (daemonSet) =>
            fits(daemonSet, leaving) &&
            !nodes.some((node) => fits(daemonSet, node)) &&
            (!mayChange || selectsOnly(daemonSet.nodeSelectorTerms, leaving.name)),
    );
}

export function describeHomeless({ name, nodeSelectorTerms }: DaemonSet, nodeName: string): string {
    const keys = [...new Set(nodeSelectorTerms.flat().map(({ key }) => key))];
    const selector = keys.length === 0 ? "" : `It selects Nodes by ${keys.join(", ")}.`;
    return formatMessage({
        what: `DaemonSet ${name} works on ${nodeName}, but fits no Node that stays`,
        evidence: selector,
        advice: "If it is still needed, change its node selector or tolerations.",
    });
}
