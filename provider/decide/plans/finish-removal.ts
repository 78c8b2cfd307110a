import { haveCommonAddress } from "../../model/addresses";
import { type ClusterFacts, type Member, memberIdFromHex } from "../../model/cluster";
import type { OperationRecord } from "../../model/host";
import type { HealthExemptions } from "../state/cluster-health";
import type { RemovePlan } from "./plan-types";

/**
 * Returns the ID of the etcd member that an interrupted run of this removal has already removed. The ID must stay
 * recorded in case of another interruption, and the steps that follow a membership change are still due. `lockRecord`
 * is the unfinished operation that the lock's Lease records. It is used unless the plan already has such a record
 * (`resumes`).
 */
export function findAlreadyRemovedMember(
    lockRecord: OperationRecord | undefined,
    { owner, host }: { readonly owner: string; readonly host: string },
    { member, resumes }: Pick<RemovePlan, "member"> & Partial<Pick<RemovePlan, "resumes">>,
): bigint | undefined {
    const isRecordOfThisNode = lockRecord?.target === host && lockRecord.owner === owner;
    const record = resumes ?? (isRecordOfThisNode ? lockRecord : undefined);
    if (member !== undefined || record?.removing === undefined || record.kind === "add") return undefined;
    return memberIdFromHex(record.removing);
}

/**
 * Selects the nodes and members that the health check before a removal ignores. Normally all others must be healthy
 * (MKE 4 "Node scenarios", "out-of-scope members are healthy"). Removing an unhealthy member is a repair, so neither
 * NotReady workers nor other unhealthy controllers block it, as long as quorum holds.
 */
export function healthCheckExemptions(
    { members, nodes }: Pick<ClusterFacts, "members" | "nodes">,
    nodeName: string,
    member: Member | undefined,
): HealthExemptions {
    const isMemberUnhealthy = member !== undefined && member.health !== "healthy";
    // An etcd member has an empty name until it first starts.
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
