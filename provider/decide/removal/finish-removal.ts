import { haveCommonAddress } from "../../model/addresses";
import { type ClusterFacts, type Member, memberIdFromHex } from "../../model/cluster";
import type { HostFacts, OperationRecord } from "../../model/host";
import { wasK0sStopped } from "../health/brief-outage";
import type { HealthExemptions } from "../health/cluster-health";
import { ownershipMarkerOf } from "../identity/identity";
import { k0sUnitOf } from "../identity/scenario";
import type { RemovePlan } from "../plans/plan-types";

/**
 * Returns the ID of the controller's etcd member if an interrupted run has already removed that member.
 *
 * For example, a run removes c1 from etcd and is then killed. The next run finds no member for c1, but must still run
 * the steps that follow a membership change, such as the backup. It must also record the ID again, in case it is
 * interrupted too.
 *
 * The ID comes from the `OperationRecord` that the interrupted run wrote before its first change. The plan may already
 * hold that record (`resumedOperation`). Otherwise this function uses `lockRecord`, the record on the lock's Lease.
 */
export function findAlreadyRemovedMember(
    lockRecord: OperationRecord | undefined,
    { owner, host }: { readonly owner: string; readonly host: string },
    { member, resumedOperation }: Pick<RemovePlan, "member"> & Partial<Pick<RemovePlan, "resumedOperation">>,
): bigint | undefined {
    // The Lease may hold another node's record, so compare the host and the Pulumi resource (`owner`).
    const isRecordOfThisNode = lockRecord?.owner === owner && haveCommonAddress([lockRecord.target], [host]);
    const record = resumedOperation ?? (isRecordOfThisNode ? lockRecord : undefined);
    // `member` is set while the member is still in etcd. `removing` is the ID of the member that was to be removed.
    if (member !== undefined || record?.removing === undefined || record.kind === "add") return undefined;
    return memberIdFromHex(record.removing);
}

type Membership = Pick<RemovePlan, "member" | "steps" | "etcdMember">;

/**
 * True if the controller is an etcd member that has not been asked to leave: the plan still includes that request (the
 * step "leave"), and `spec.leave` is not set on its EtcdMember.
 */
export function isActiveMember({ member, steps, etcdMember }: Membership): boolean {
    return member !== undefined && steps.leave === "leave" && etcdMember?.leave !== true;
}

/**
 * True if an interrupted removal has disabled k0s or asked its member to leave. It writes its record to the host only
 * after it has checked the volumes.
 */
export function hasPassedIrreversibleStep(host: HostFacts | undefined, membership: Membership): boolean {
    const record = host && ownershipMarkerOf(host)?.operation;
    if (record?.kind !== "remove") return false;
    const hasStoppedK0s = wasK0sStopped(host) && record.wasDisabled !== true;
    return hasStoppedK0s || (record.removing !== undefined && !isActiveMember(membership));
}

/** True if k0s is disabled, and no interrupted removal has done that. */
export function wasDisabledBeforeRemoval(host: HostFacts): boolean {
    const record = ownershipMarkerOf(host)?.operation;
    return k0sUnitOf(host)?.enabled === false && (record?.kind !== "remove" || record.wasDisabled === true);
}

/**
 * Selects the Nodes and etcd members that the health check before a controller's removal ignores. `nodeName` and
 * `member` identify that controller, which is always ignored.
 *
 * Normally the rest of the cluster must be healthy ("out-of-scope members are healthy" in MKE 4's "Node scenarios"
 * document). Removing an unhealthy member is a repair, however. NotReady workers and other unhealthy controllers do not
 * block a repair, as long as quorum holds.
 */
export function healthCheckExemptions(
    { members, nodes }: Pick<ClusterFacts, "members" | "nodes">,
    nodeName: string,
    member: Member | undefined,
): HealthExemptions {
    const isMemberUnhealthy = member !== undefined && member.health !== "healthy";
    // Other members that have never started, and so have an empty name, are not exempt.
    const unhealthyMembers = isMemberUnhealthy
        ? members.filter(({ name, health }) => name !== "" && health !== "healthy")
        : [];
    const unhealthyPeerHosts = unhealthyMembers.flatMap(({ peerHosts }) => peerHosts);
    const unhealthyMemberNodes = nodes.filter(({ addresses }) => haveCommonAddress(addresses, unhealthyPeerHosts));
    return {
        nodeNames: [nodeName, ...unhealthyMemberNodes.map(({ name }) => name)],
        memberIds: [...(member === undefined ? [] : [member.id]), ...unhealthyMembers.map(({ id }) => id)],
        ...(isMemberUnhealthy && { maxNotReadyWorkers: "100%" }),
    };
}
