import { shareAddress } from "../../model/addresses";
import { type ClusterFacts, type Member, memberIdFromHex } from "../../model/cluster";
import type { OperationRecord } from "../../model/host";
import type { Exempt } from "../state/cluster-health";
import type { RemovePlan } from "./plan-types";

/**
 * The member that an interrupted run of this removal has already removed. It must stay recorded in case of another interruption, and
 * the steps that follow a membership change are still due. `found`: the lock's record.
 */
export function finishedLeave(
    found: OperationRecord | undefined,
    { owner, host }: { readonly owner: string; readonly host: string },
    { member, resumes }: Pick<RemovePlan, "member"> & Partial<Pick<RemovePlan, "resumes">>,
): bigint | undefined {
    const isOurs = found?.target === host && found.owner === owner;
    const record = resumes ?? (isOurs ? found : undefined);
    if (member !== undefined || record?.removing === undefined || record.kind === "add") return undefined;
    return memberIdFromHex(record.removing);
}

/**
 * The rest of the cluster must be sound before a member goes (MKE 4 "Node scenarios", "out-of-scope members are healthy"). Removing an
 * unhealthy member is a repair: neither NotReady workers nor other unhealthy controllers block it, as long as quorum holds.
 */
export function exemptFromHealth(
    { members, nodes }: Pick<ClusterFacts, "members" | "nodes">,
    nodeName: string,
    member: Member | undefined,
): Exempt {
    const isBroken = member !== undefined && member.health !== "healthy";
    const broken = isBroken ? members.filter(({ name, health }) => name !== "" && health !== "healthy") : [];
    const peers = broken.flatMap(({ peerHosts }) => peerHosts);
    const theirs = nodes.filter(({ addresses }) => shareAddress(addresses, peers));
    return {
        nodeNames: [nodeName, ...theirs.map(({ name }) => name)],
        memberIds: [...(member === undefined ? [] : [member.id]), ...broken.map(({ id }) => id)],
        ...(isBroken && { notReadyWorkers: "100%" }),
    };
}
