/**
 * A controller is "withdrawn" while `hooks.leaveBalancer` keeps it out of the load balancer for its removal. The
 * controllers that depart in one run are withdrawn together, so that the run waits for the balancer once (safety.md 40).
 */
import { haveCommonAddress } from "../../model/addresses";
import { type ClusterFacts, type EtcdMemberObject, tryParseMemberId } from "../../model/cluster";
import type { NodeDeleteContext } from "../../model/drains/handover";
import type { KnownNode } from "../../model/outputs";
import { recordedControllers, type RecordedNode } from "../identity/recorded-nodes";
import { controllerRoster } from "../inventory/roster";

/** On an EtcdMember. It holds the member ID, because k0s reuses the object when its host joins again. */
export const WITHDRAWN_ANNOTATION = "pulumi-mke/left-balancer";

type Controller = Pick<KnownNode, "memberId">;

/** The controller's EtcdMember, if its member is healthy and has not been asked to leave. */
export function findActiveEtcdMember(
    { members, etcdMembers }: ClusterFacts,
    { memberId }: Controller,
): EtcdMemberObject | undefined {
    const member = members.find(({ id }) => id === tryParseMemberId(memberId));
    if (member?.health !== "healthy") return undefined;
    return etcdMembers.find((object) => object.memberId === member.id && !object.leave);
}

/** False once the controller is leaving etcd. */
export function isWithdrawn({ annotations, memberId, leave }: EtcdMemberObject): boolean {
    return memberId !== undefined && tryParseMemberId(annotations[WITHDRAWN_ANNOTATION]) === memberId && !leave;
}

/** Omits a controller that is down, because it must not return to the balancer. */
export function withdrawnControllers(cluster: ClusterFacts): RecordedNode[] {
    return recordedControllers(cluster, []).filter((controller) => {
        const object = findActiveEtcdMember(cluster, controller);
        return object !== undefined && isWithdrawn(object);
    });
}

/**
 * The other controllers that this run deletes. Pulumi deletes a control plane's first node only after the others, so
 * the program is consulted too, unless a controller was skipped, as under `--target`.
 */
export function selectFellowDepartures(context: NodeDeleteContext, cluster: ClusterFacts): RecordedNode[] {
    const { node, declaredNodes, isDeletedFirst } = context;
    if (isDeletedFirst) return [];
    const isFullRun = declaredNodes.every(({ kind, progress }) => kind !== "controller" || progress === "joined");
    // The delete of a node that another resource has taken over changes nothing.
    const listedHosts = declaredNodes.flatMap(({ host }) => host ?? []);
    return controllerRoster(cluster, node.owner, context)
        .filter(({ deleted, isDropped, fate }) => deleted !== undefined || (isFullRun && isDropped && fate !== "stays"))
        .map(({ record }) => record)
        .filter((other) => other.memberId !== node.memberId && findActiveEtcdMember(cluster, other) !== undefined)
        .filter(({ host }) => !haveCommonAddress(listedHosts, [host]));
}
