/**
 * Pulumi deletes a cluster's last controller after its other nodes. If nothing permits the cluster's end, that delete is
 * refused, and the other nodes are erased by then. So the run's first delete is refused instead (safety.md 24).
 */
import { adviceText } from "../../basics/errors";
import { shortList } from "../../basics/text";
import { type ClusterFacts, type Member, memberIdToHex } from "../../model/cluster";
import type { NodeDeleteContext } from "../../model/drains/handover";
import { areInSameStack } from "../../model/program/owner";
import { findDeletedAfter, findSpared, findUnresolvedExclusion, nameOfUrn } from "../../model/program/selection";
import { STOP_MANAGING_ADVICE } from "../../model/refusals";
import { type Refusal, refuse } from "../plans/refusal";
import {
    type CommandFacts,
    findNodesOutside,
    hasMinimum,
    listRecordedNodes,
    mayEndCluster,
    permitsDestroy,
} from "./partial-destroy";
import { refuseEndBesideForeignNodes } from "./run-guards";

type RunFacts = Omit<CommandFacts, "isStrict">;

/** A controller that the run removes. A setting that cannot be read is assumed to permit that. */
interface LeavingController {
    /** Undefined if the state cannot be read. */
    readonly urn: string | undefined;
    readonly mayBeLast: boolean;
    readonly hasMinimum: boolean;
    readonly health: Member["health"];
}

export function refuseUnpermittedEnd(
    context: NodeDeleteContext,
    cluster: ClusterFacts,
    facts: RunFacts,
): Refusal | undefined {
    const { node, declaredNodes, isDeletedFirst } = context;
    const { command, resources } = facts;
    const mayKeepController = declaredNodes.some(
        ({ kind, clusterId = node.clusterId }) => kind === "controller" && clusterId === node.clusterId,
    );
    // For `replaceWith`, Pulumi deletes a node before the provider sees the program, which then looks empty.
    const mayBeReplaced = command.name !== "destroy" && resources?.some(({ hasReplaceWith }) => hasReplaceWith);
    if (isDeletedFirst || mayKeepController || (mayBeReplaced && declaredNodes.length === 0)) return undefined;

    const leaving = listLeavingControllers(context, cluster, facts);
    if (leaving.length !== cluster.members.length) return undefined;
    const obstacle = describeObstacle(leaving, facts);
    if (obstacle === undefined) return refuseIfNodesRemain(context, cluster, facts);

    const isComponent = listRecordedNodes(cluster).flatMap(({ kind, lifecycle }) =>
        kind === "controller" ? lifecycle?.component !== undefined : [],
    );
    const permissions = [
        ...(isComponent.includes(true) ? ['`onDestroy: "reset"` on the control plane'] : []),
        ...(isComponent.includes(false) || isComponent.length === 0
            ? ['`onLastController: "reset"` on every plain controller, without a `cluster.minControllers`']
            : []),
    ];
    const what = "this run would remove every controller, which destroys the cluster";
    const advice = adviceText([
        command.name === "destroy" ? undefined : "Put the nodes back into the program.",
        `To destroy the cluster and all its data, set ${permissions.join(", and ")}. Store that with \`pulumi up\`, then run again.`,
        STOP_MANAGING_ADVICE,
    ]);
    return { ...refuse(what, [obstacle], "still-declared"), advice, failsWithoutWaiting: true };
}

/** The last controller's delete is also refused while a Node remains. The stack's own workers may leave all the same. */
function refuseIfNodesRemain(
    context: NodeDeleteContext,
    cluster: ClusterFacts,
    { resources }: RunFacts,
): Refusal | undefined {
    if (context.node.role === "worker" || resources === undefined) return undefined;
    const stored = resources
        .map(({ outputs }) => outputs)
        .filter(({ clusterId }) => clusterId === context.node.clusterId);
    return refuseEndBesideForeignNodes(context, cluster, findNodesOutside(stored, cluster));
}

function listLeavingControllers(
    { node, deletedNodes }: NodeDeleteContext,
    cluster: ClusterFacts,
    { command, resources }: RunFacts,
): LeavingController[] {
    const isExtentKnown = command.name !== undefined && findUnresolvedExclusion(command, resources) === undefined;
    const whySpared = findSpared(command, resources ?? []);
    const isSelected = (urn: string): boolean => isExtentKnown && whySpared(urn) === undefined;
    const controllers = listRecordedNodes(cluster, resources).filter(({ kind }) => kind === "controller");
    const findLeaving = ({ id }: Member): Omit<LeavingController, "health"> | undefined => {
        const memberId = memberIdToHex(id);
        const recorded = controllers.find((one) => one.memberId === memberId && one.owner !== "");
        if (recorded !== undefined && !areInSameStack(recorded.owner, node.owner)) return undefined;
        const stored = resources?.find(({ outputs }) => outputs["memberId"] === memberId);
        const deleted = deletedNodes.find((one) => one.memberId === memberId);
        if (deleted !== undefined)
            return { urn: stored?.urn, mayBeLast: mayEndCluster({ ...deleted }), hasMinimum: hasMinimum(deleted) };
        if (resources === undefined) {
            if (recorded === undefined || !isSelected(recorded.urn) || recorded.lifecycle?.retainOnDelete) return;
            return { urn: undefined, mayBeLast: permitsDestroy(recorded), hasMinimum: false };
        }
        if (stored === undefined || stored.retainOnDelete || stored.hasDeletedWith || !isSelected(stored.urn)) return;
        const { urn, outputs } = stored;
        const isSecret = typeof outputs["onLastController"] === "object";
        return { urn, mayBeLast: isSecret || mayEndCluster(outputs), hasMinimum: hasMinimum(outputs) };
    };
    return cluster.members.flatMap((member) => {
        const leaving = findLeaving(member);
        return leaving ? { ...leaving, health: member.health } : [];
    });
}

/** Why one of the deletes would be refused, in some order that Pulumi may choose. */
function describeObstacle(leaving: readonly LeavingController[], { command, resources }: RunFacts): string | undefined {
    if (!leaving.some(({ mayBeLast }) => mayBeLast)) return "nothing permits that";
    // An unhealthy controller leaves before the others, whatever its limit.
    const live = leaving.filter(({ health }) => health !== "unhealthy");
    if (leaving.length > 1 && live.some((one) => one.hasMinimum)) return "`cluster.minControllers` forbids that";
    const precedesAnother = (urn: string): boolean =>
        leaving.flatMap((one) => one.urn ?? []).some(findDeletedAfter(command, resources ?? [], urn));
    const unordered = live
        .flatMap(({ urn, mayBeLast }) => (mayBeLast ? [] : (urn ?? [])))
        .filter((urn) => !precedesAnother(urn));
    if (unordered.length === 0) return undefined;
    return `Pulumi may delete a controller last that does not permit that: ${shortList(unordered.map(nameOfUrn))}`;
}
