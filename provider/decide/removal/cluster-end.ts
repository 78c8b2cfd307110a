/**
 * Pulumi deletes a cluster's last controller after its other nodes. If nothing permits the cluster's end, that delete is
 * refused, and the other nodes are erased by then. So the run's first delete is refused instead (safety.md 24).
 */
import { adviceText } from "../../basics/errors";
import { type ClusterFacts, type Member, memberIdToHex } from "../../model/cluster";
import type { NodeDeleteContext } from "../../model/drains/handover";
import { areInSameStack } from "../../model/program/owner";
import { findSpared, findUnresolvedExclusion } from "../../model/program/selection";
import { STOP_MANAGING_ADVICE } from "../../model/refusals";
import { type Refusal, refuse } from "../plans/refusal";
import { type CommandFacts, listRecordedNodes, mayEndCluster, permitsDestroy } from "./partial-destroy";

export function refuseUnpermittedEnd(
    { node, declaredNodes, deletedNodes, isDeletedFirst }: NodeDeleteContext,
    cluster: ClusterFacts,
    { command, resources }: Omit<CommandFacts, "isStrict">,
): Refusal | undefined {
    const mayKeepController = declaredNodes.some(
        ({ kind, clusterId = node.clusterId }) => kind === "controller" && clusterId === node.clusterId,
    );
    // For `replaceWith`, Pulumi deletes a node before the provider sees the program, which then looks empty.
    const mayBeReplaced = command.name !== "destroy" && resources?.some(({ hasReplaceWith }) => hasReplaceWith);
    if (isDeletedFirst || mayKeepController || (mayBeReplaced && declaredNodes.length === 0)) return undefined;

    const isExtentKnown = command.name !== undefined && findUnresolvedExclusion(command, resources) === undefined;
    const whySpared = findSpared(command, resources ?? []);
    const isSelected = (urn: string): boolean => isExtentKnown && whySpared(urn) === undefined;
    const controllers = listRecordedNodes(cluster, resources).filter(({ kind }) => kind === "controller");
    const leavesWithoutPermission = ({ id }: Member): boolean => {
        const memberId = memberIdToHex(id);
        const recorded = controllers.find((one) => one.memberId === memberId && one.owner !== "");
        if (recorded !== undefined && !areInSameStack(recorded.owner, node.owner)) return false;
        const deleted = deletedNodes.find((one) => one.memberId === memberId);
        if (deleted !== undefined) return !mayEndCluster({ ...deleted });
        if (resources === undefined) {
            const isRetained = recorded?.lifecycle?.retainOnDelete === true;
            return recorded !== undefined && isSelected(recorded.urn) && !isRetained && !permitsDestroy(recorded);
        }
        const stored = resources.find(({ outputs }) => outputs["memberId"] === memberId);
        if (stored === undefined || stored.retainOnDelete || stored.hasDeletedWith) return false;
        // A secret value is encrypted, and may be the permission.
        const isSecret = typeof stored.outputs["onLastController"] === "object";
        return isSelected(stored.urn) && !isSecret && !mayEndCluster(stored.outputs);
    };
    if (!cluster.members.every(leavesWithoutPermission)) return undefined;

    const permission = controllers.some(({ lifecycle }) => lifecycle?.component !== undefined)
        ? '`onDestroy: "reset"` on the control plane'
        : '`onLastController: "reset"` on every controller, without a `cluster.minControllers`';
    const what = "this run would remove every controller, which destroys the cluster, and nothing permits that";
    const advice = adviceText([
        command.name === "destroy" ? undefined : "Put the nodes back into the program.",
        `To destroy the cluster and all its data, set ${permission}. Store that with \`pulumi up\`, then run again.`,
        STOP_MANAGING_ADVICE,
    ]);
    return { ...refuse(what, [], "still-declared"), advice, failsWithoutWaiting: true };
}
