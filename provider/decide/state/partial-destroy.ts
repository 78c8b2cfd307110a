/**
 * A run that shows the provider no program may destroy the whole cluster, or only remove one worker with `--target`.
 * Applications need protection only if their cluster stays (safety.md 38).
 */
import { type ClusterFacts, memberIdToHex } from "../../model/cluster";
import type { NodeDeleteContext, PartialDestroy } from "../../model/handover";
import { stackOfOwner } from "../../model/owner";
import { type Selection, selectsNode } from "../../model/selection";
import { recordedControllers, type RecordedNode, recordedWorkers } from "./recorded-nodes";

/** Undefined if nothing shows that the cluster stays. `selection` is undefined if the CLI's arguments are unknown. */
export function findPartialDestroy(
    { node, deletedNodes }: Pick<NodeDeleteContext, "node" | "deletedNodes">,
    cluster: ClusterFacts,
    selection: Selection | undefined,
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
        const skipped = selection && mayBeSkipped.find((other) => !selected.includes(other));
        if (skipped !== undefined) return `\`--target\` or \`--exclude\` leaves out ${skipped.nodeName}`;
        const kept = others.find(({ lifecycle }) => lifecycle?.protect ?? lifecycle?.retainOnDelete);
        if (kept !== undefined) return `${kept.nodeName} has \`protect\` or \`retainOnDelete\``;
        // Earlier releases did not record an `onDestroy` that was set later, so their record is only a last resort.
        const mayEnd = (one: RecordedNode): boolean =>
            one.mayEndCluster ?? (selection !== undefined || permitsDestroy(one));
        if (controllers.some(mayEnd) || deletedNodes.some(({ lifecycle }) => lifecycle?.resetsOnDestroy))
            return undefined;
        return 'no controller has `onDestroy` or `onLastController` set to "reset"';
    };
    const evidence = findEvidence();
    if (evidence === undefined) return undefined;
    return { evidence, leavingNames: [...deletedNames, ...selected.map(({ nodeName }) => nodeName)] };
}

/** A control plane component permits it only with `onDestroy: "reset"`. A standalone controller is assumed to permit it. */
export function permitsDestroy({ lifecycle }: RecordedNode): boolean {
    return lifecycle?.component === undefined || lifecycle.resetsOnDestroy === true;
}
