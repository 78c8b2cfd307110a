/** etcd members that a killed run of this stack may have added without Pulumi storing a resource for them. */
import { haveCommonAddress } from "../../model/addresses";
import { type ClusterFacts, type Member, memberIdToHex } from "../../model/cluster";
import type { OperationRecord } from "../../model/host";
import type { KnownNode } from "../../model/outputs";
import { parseOwner } from "../../model/owner";
import { recordedControllers } from "./recorded-nodes";

/**
 * True if a member's EtcdMember lacks the resource annotation that every finished join writes. Only then does the
 * caller need to read the control plane's lock, a Lease that also records unfinished joins.
 */
export function hasUnrecordedMember(cluster: ClusterFacts): boolean {
    return findUnrecordedMembers(cluster).length > 0;
}

/**
 * Warns, during a controller's refresh, about etcd members that a killed run may have left out of the state. `records`
 * are the unfinished operations that the control plane's lock lists.
 */
export function orphanedMemberWarnings(
    { owner, memberId }: KnownNode & { readonly owner: string },
    cluster: ClusterFacts,
    records: readonly OperationRecord[],
): string[] {
    const isInSameStack = (otherOwner: string): boolean => parseOwner(otherOwner).stack === parseOwner(owner).stack;
    const recorded = recordedControllers(cluster, []).filter(({ isHostFromProgram }) => isHostFromProgram);
    const members = recorded.filter((entry) => cluster.members.some(({ id }) => memberIdToHex(id) === entry.memberId));
    const duplicates = members
        .filter((entry) => entry.owner === owner && memberId !== undefined && entry.memberId !== memberId)
        .map(({ nodeName, host }) => `etcd member ${nodeName} (${host}) also belongs to this resource`);
    // All controllers see the same members. To avoid duplicate warnings, only one controller reports unfinished joins.
    const isReporter = (members.find((entry) => isInSameStack(entry.owner))?.memberId ?? memberId) === memberId;
    const unfinishedJoins = (isReporter ? findUnrecordedMembers(cluster) : []).flatMap(({ name, peerHosts }) => {
        const record = records.find(
            (entry) =>
                entry.kind === "add" &&
                isInSameStack(entry.owner) &&
                (entry.nodeName === name || haveCommonAddress([entry.target], peerHosts)),
        );
        if (record === undefined) return [];
        const resource = JSON.stringify(parseOwner(record.owner).name);
        return [
            `etcd member ${record.nodeName ?? name} (${record.target}) was added by an unfinished join of ${resource}`,
        ];
    });
    return [...duplicates, ...unfinishedJoins].map(
        (finding) =>
            `${finding}. If an interrupted run left it out of the state, reverting the program does not remove it: ` +
            "run `pulumi up` with that change again, and revert it afterwards.",
    );
}

function findUnrecordedMembers(cluster: ClusterFacts): Member[] {
    const recorded = recordedControllers(cluster, []).filter(({ isHostFromProgram }) => isHostFromProgram);
    return cluster.members.filter(({ id }) => !recorded.some(({ memberId }) => memberId === memberIdToHex(id)));
}
