import { shareAddress } from "../../model/addresses";
import { type ClusterFacts, type Member, memberIdFromHex } from "../../model/cluster";
import type { OperationRecord } from "../../model/host";
import type { Exempt } from "../state/cluster-health";
import type { RemovePlan } from "./plan-types";

/**
 * Returns the ID of the etcd member that an interrupted run of this removal has already removed. The ID must stay
 * recorded in case of another interruption, and the steps that follow a membership change are still due. `lockRecord`
 * is the unfinished operation that the lock's Lease records.
 */
export function finishedLeave(
    lockRecord: OperationRecord | undefined,
    { owner, host }: { readonly owner: string; readonly host: string },
    { member, resumes }: Pick<RemovePlan, "member"> & Partial<Pick<RemovePlan, "resumes">>,
): bigint | undefined {
    const isOurs = lockRecord?.target === host && lockRecord.owner === owner;
    const record = resumes ?? (isOurs ? lockRecord : undefined);
    if (member !== undefined || record?.removing === undefined || record.kind === "add") return undefined;
    return memberIdFromHex(record.removing);
}

/**
 * Selects the nodes and members that the health check before a removal ignores. Normally all others must be healthy
 * (MKE 4 "Node scenarios", "out-of-scope members are healthy"). Removing an unhealthy member is a repair, so neither
 * NotReady workers nor other unhealthy controllers block it, as long as quorum holds.
 */
export function exemptFromHealth(
    { members, nodes }: Pick<ClusterFacts, "members" | "nodes">,
    nodeName: string,
    member: Member | undefined,
): Exempt {
    const isBroken = member !== undefined && member.health !== "healthy";
    // An etcd member has an empty name until it first starts.
    const broken = isBroken ? members.filter(({ name, health }) => name !== "" && health !== "healthy") : [];
    const peers = broken.flatMap(({ peerHosts }) => peerHosts);
    const brokenNodes = nodes.filter(({ addresses }) => shareAddress(addresses, peers));
    return {
        nodeNames: [nodeName, ...brokenNodes.map(({ name }) => name)],
        memberIds: [...(member === undefined ? [] : [member.id]), ...broken.map(({ id }) => id)],
        ...(isBroken && { notReadyWorkers: "100%" }),
    };
}
