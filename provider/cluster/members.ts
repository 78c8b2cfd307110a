import type { EtcdMembers } from "../adapters/etcd";
import { ConnectionError } from "../basics/errors";
import { type HelperFacts, memberIdToHex } from "../model/cluster";
import type { ClusterConnection } from "./controller";

/** An etcd member as etcd lists it. */
export type ListedEtcdMember = EtcdMembers["members"][number];

/**
 * Reads etcd's members through the connected controller, called the helper (safety.md 2). Throws a retryable
 * ConnectionError if the helper has since left or now serves a different etcd cluster: a departing member keeps
 * responding briefly, but its list is no longer authoritative.
 */
export async function readMembers({
    helperControllerFacts,
    etcd,
}: Pick<ClusterConnection, "helperControllerFacts" | "etcd">): Promise<readonly ListedEtcdMember[]> {
    return requireHelperInMembers(helperControllerFacts, await etcd.members());
}

/** Returns the members of a list that has already been read. Throws like `readMembers` if the helper is not in it. */
export function requireHelperInMembers(
    { address, memberId, etcdClusterId }: HelperFacts,
    { clusterId, members }: EtcdMembers,
): readonly ListedEtcdMember[] {
    if (clusterId === etcdClusterId && members.some(({ id }) => id === memberId)) return members;
    throw new ConnectionError({
        stage: "reading etcd's members",
        host: address,
        what: `its member ${memberIdToHex(memberId)} of etcd cluster ${memberIdToHex(etcdClusterId)} is not in the list`,
        advice: "It has left the cluster, or is leaving it. Name another controller in `cluster.controllers`.",
    });
}
