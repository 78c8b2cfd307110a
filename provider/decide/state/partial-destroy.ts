/**
 * A run that shows the provider no program may destroy the whole cluster, or only remove one worker with `--target`.
 * Applications need protection only if their cluster stays (safety.md 38).
 */
import { type ClusterFacts, memberIdToHex, type NodeObject } from "../../model/cluster";
import type { NodeDeleteContext, PartialDestroy } from "../../model/handover";
import { stackOfOwner } from "../../model/owner";
import type { PulumiCommand } from "../../model/pulumi-command";
import { selectsNode } from "../../model/selection";
import { recordedControllers, recordedWorkers } from "./recorded-nodes";
import { type DepartingNode, parseLifecycle } from "../../model/intent";
import type { RawObject } from "../../model/raw-object";

/** Each is undefined if it cannot be read. */
export interface CommandFacts {
    readonly selection: PulumiCommand | undefined;
    /** The outputs of the stack's resources in this cluster. Secrets are encrypted. */
    readonly stored: readonly RawObject[] | undefined;
}

/** Undefined if nothing shows that the cluster stays. */
export function findPartialDestroy(
    { node, deletedNodes }: Pick<NodeDeleteContext, "node" | "deletedNodes">,
    cluster: ClusterFacts,
    { selection, stored }: CommandFacts,
): PartialDestroy | undefined {
    const { helperController: helper, members } = cluster;
    const isOwn = (owner = ""): boolean => stackOfOwner(owner) === stackOfOwner(node.owner);
    const deletedNames = new Set(deletedNodes.map(({ nodeName }) => nodeName));
    // Only the marker on its host names the owner of a standalone controller without a Node.
    const controllers = recordedControllers(cluster, [])
        .filter(({ memberId }) => members.some(({ id }) => memberIdToHex(id) === memberId))
        .map((one) =>
            one.memberId === memberIdToHex(helper.memberId)
                ? { ...one, owner: one.owner || (helper.owner ?? "") }
                : one,
        );
    const others = [
        ...controllers.map((one) => ({ ...one, kind: "controller" as const })),
        ...recordedWorkers(cluster).map((one) => ({ ...one, kind: "worker" as const })),
    ].filter(({ owner, nodeName }) => owner !== "" && !deletedNames.has(nodeName));
    const selected = others.filter(
        ({ kind, owner }) => isOwn(owner) && selection && selectsNode(selection, kind, owner),
    );
    const findEvidence = (): string | undefined => {
        const foreign = others.find(({ owner }) => !isOwn(owner));
        if (foreign !== undefined) return `${foreign.nodeName} belongs to another stack`;
        if (!isOwn(helper.owner)) return `this stack does not manage the controller ${helper.nodeName}`;
        // Workers depend on their controllers.
        const mayBeSkipped = others.filter(
            ({ kind }) => kind === "controller" || selection?.includesDependents !== true,
        );
        const selectedNodes = new Set(selected);
        const skipped = selection && mayBeSkipped.find((other) => !selectedNodes.has(other));
        if (skipped !== undefined) return `\`--target\` or \`--exclude\` leaves out ${skipped.nodeName}`;
        const kept = others.find(({ lifecycle }) => lifecycle?.protect ?? lifecycle?.retainOnDelete);
        if (kept !== undefined) return `${kept.nodeName} has \`protect\` or \`retainOnDelete\``;
        // The annotations are second best, because an `onDestroy` that was set during an outage is missing there.
        const mayEnd =
            stored?.some(mayEndCluster) ??
            (controllers.some(permitsDestroy) || deletedNodes.some(({ lifecycle }) => lifecycle?.resetsOnDestroy));
        if (!mayEnd) return 'no controller has `onDestroy` or `onLastController` set to "reset"';
        const outsider = stored && findNodesOutside(stored, cluster).find(({ name }) => !deletedNames.has(name));
        return outsider && `Node ${outsider.name} is not in the state of this stack`;
    };
    const evidence = findEvidence();
    if (evidence === undefined) return undefined;
    return { evidence, leavingNames: [...deletedNames, ...selected.map(({ nodeName }) => nodeName)] };
}

/** With `allowSkippedRemoval`, a controller may go together with its machine. */
function mayEndCluster({ onLastController, allowSkippedRemoval, lifecycle }: RawObject): boolean {
    return (
        onLastController === "reset" ||
        allowSkippedRemoval === true ||
        parseLifecycle(lifecycle).resetsOnDestroy === true
    );
}

/** The working Nodes that would keep the last controller. With a join token, the same run may terminate their machines. */
function findNodesOutside(stored: readonly RawObject[], { nodes }: ClusterFacts): NodeObject[] {
    if (stored.some(({ tokenId }) => tokenId !== undefined)) return [];
    const known = new Set(stored.flatMap(({ nodeName, machineId }) => [nodeName, machineId]));
    return nodes.filter(({ ready, name, machineId }) => ready && !known.has(name) && !known.has(machineId));
}

/** A control plane component permits it only with `onDestroy: "reset"`. A standalone controller is assumed to permit it. */
export function permitsDestroy({ lifecycle }: DepartingNode): boolean {
    return lifecycle?.component === undefined || lifecycle.resetsOnDestroy === true;
}
