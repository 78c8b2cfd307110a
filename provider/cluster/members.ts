import type { EtcdMembers } from "../adapters/etcd";
import { ConnectionError } from "../basics/errors";
import { type HelperFacts, memberIdToHex } from "../model/cluster";
import type { MemberState } from "../model/membership/etcd-reading";
import type { ClusterConnection } from "./controller";

/** An etcd member as etcd lists it. */
export type ListedEtcdMember = EtcdMembers["members"][number];

/**
 * Reads etcd's members through the connected controller, called the helper (safety.md 2). Throws a retryable
 * ConnectionError if the helper has since left or now serves a different etcd cluster: a departing member keeps
 * responding briefly, but its list is no longer authoritative.
 */
export function readMembers(
    connection: Pick<ClusterConnection, "helperControllerFacts" | "etcd" | "onRead">,
): Promise<readonly ListedEtcdMember[]> {
    return reportRead(
        connection,
        async () => requireHelperInMembers(connection.helperControllerFacts, await connection.etcd.members()),
        (members) => members.map(({ id, learner }) => ({ id, learner, health: "unknown" })),
    );
}

/** Runs `read`, and passes the members that it found, or its failure, to `onRead`. */
export async function reportRead<T>(
    { onRead }: Pick<ClusterConnection, "onRead">,
    read: () => Promise<T>,
    membersOf: (result: T) => readonly MemberState[],
): Promise<T> {
    const startedAt = performance.now();
    const result = await read().catch((error: unknown) => {
        onRead?.({ members: undefined, startedAt });
        throw error;
    });
    onRead?.({ members: membersOf(result), startedAt });
    return result;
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
