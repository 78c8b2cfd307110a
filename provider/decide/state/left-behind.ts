/** etcd members that a killed run of this stack may have added without Pulumi storing a resource for them. */
import { shareAddress } from "../../model/addresses";
import { type ClusterFacts, type Member, memberIdToHex } from "../../model/cluster";
import type { OperationRecord } from "../../model/host";
import type { KnownNode } from "../../model/outputs";
import { partsOf } from "../../model/owner";
import { recordedControllers } from "./recorded-nodes";

/**
 * True if a member's EtcdMember lacks the resource annotation that every finished join writes. Only then must the lock
 * be read for unfinished joins.
 */
export function hasUnrecordedMember(cluster: ClusterFacts): boolean {
    return unrecorded(cluster).length > 0;
}

/**
 * Warns, during a controller's refresh, about etcd members that a killed run may have left out of the state. `records`
 * are the unfinished operations that the control plane's lock lists.
 */
export function leftBehindWarnings(
    { owner, memberId }: KnownNode & { readonly owner: string },
    cluster: ClusterFacts,
    records: readonly OperationRecord[],
): string[] {
    const isOfStack = (other: string): boolean => partsOf(other).stack === partsOf(owner).stack;
    const recorded = recordedControllers(cluster, []).filter(({ isProgramHost }) => isProgramHost);
    const members = recorded.filter((one) => cluster.members.some(({ id }) => memberIdToHex(id) === one.memberId));
    const duplicates = members
        .filter((one) => one.owner === owner && memberId !== undefined && one.memberId !== memberId)
        .map(({ nodeName, host }) => `etcd member ${nodeName} (${host}) also belongs to this resource`);
    // All controllers see the same members. To avoid duplicate warnings, only one controller reports unfinished joins.
    const isReporter = (members.find((one) => isOfStack(one.owner))?.memberId ?? memberId) === memberId;
    const unfinished = (isReporter ? unrecorded(cluster) : []).flatMap(({ name, peerHosts }) => {
        const record = records.find(
            (one) =>
                one.kind === "add" &&
                isOfStack(one.owner) &&
                (one.nodeName === name || shareAddress([one.target], peerHosts)),
        );
        if (record === undefined) return [];
        const resource = JSON.stringify(partsOf(record.owner).name);
        return [
            `etcd member ${record.nodeName ?? name} (${record.target}) was added by an unfinished join of ${resource}`,
        ];
    });
    return [...duplicates, ...unfinished].map(
        (finding) =>
            `${finding}. If an interrupted run left it out of the state, reverting the program does not remove it: ` +
            "run `pulumi up` with that change again, and revert it afterwards.",
    );
}

function unrecorded(cluster: ClusterFacts): Member[] {
    const recorded = recordedControllers(cluster, []).filter(({ isProgramHost }) => isProgramHost);
    return cluster.members.filter(({ id }) => !recorded.some(({ memberId }) => memberId === memberIdToHex(id)));
}
