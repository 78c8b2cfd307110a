/**
 * Warns about "orphaned" etcd members: controllers that this stack added, but that are missing from the Pulumi state.
 *
 * For example, the user adds c4 to the program, and `pulumi up` is killed after c4 joins etcd but before Pulumi saves
 * the resource. If the user now takes c4 out of the program, Pulumi has nothing to delete, and c4 stays in etcd.
 *
 * The cluster holds two kinds of evidence. Both name an "owner", the ID of a Pulumi resource and its stack:
 * - A finished join writes the `pulumi-mke/resource` annotation on k0s's EtcdMember object.
 * - An unfinished join is listed in the Lease that serves as the control plane's lock.
 */
import { haveCommonAddress } from "../../model/addresses";
import { type ClusterFacts, type Member, memberIdToHex } from "../../model/cluster";
import type { OperationRecord } from "../../model/host";
import type { KnownNode } from "../../model/outputs";
import { parseOwner, areInSameStack } from "../../model/owner";
import { recordedControllers, type RecordedNode } from "./recorded-nodes";

/** True if an etcd member lacks the `pulumi-mke/resource` annotation. Only then must the caller read the Lease. */
export function hasUnannotatedMember(cluster: ClusterFacts): boolean {
    return findUnannotatedMembers(cluster).length > 0;
}

/**
 * Returns the warnings to show during a controller's refresh. `owner` and `memberId` come from that controller's state.
 * `unfinishedOperations` come from the Lease.
 */
export function orphanedMemberWarnings(
    { owner, memberId }: KnownNode & { readonly owner: string },
    cluster: ClusterFacts,
    unfinishedOperations: readonly OperationRecord[],
): string[] {
    const annotatedMembers = findAnnotatedControllers(cluster).filter((entry) =>
        cluster.members.some(({ id }) => memberIdToHex(id) === entry.memberId),
    );
    // Case 1: a member's annotation names this resource, but the resource's state has another member ID. For example,
    // c1 was moving to a new host, and the run was killed after the new host joined. The state still has the old
    // member.
    const extraMemberFindings = annotatedMembers
        .filter((entry) => entry.owner === owner && memberId !== undefined && entry.memberId !== memberId)
        .map(({ nodeName, host }) => `etcd member ${nodeName} (${host}) also belongs to this resource`);
    // Case 2: a member has no annotation, and the Lease lists its join as unfinished. To avoid duplicate warnings, only
    // the stack's first annotated controller reports this case. If the stack has no annotated controller, every
    // controller reports it.
    const firstAnnotatedId = annotatedMembers.find((entry) => areInSameStack(entry.owner, owner))?.memberId;
    const isReporter = firstAnnotatedId === undefined || firstAnnotatedId === memberId;
    const unfinishedJoinFindings = isReporter ? describeUnfinishedJoins(owner, cluster, unfinishedOperations) : [];
    return [...extraMemberFindings, ...unfinishedJoinFindings].map(
        (finding) =>
            `${finding}. If an interrupted run left it out of the state, reverting the program does not remove it: ` +
            "run `pulumi up` with that change again, and revert it afterwards.",
    );
}

/** One message for each unannotated member that was added by an unfinished join in the stack of `owner`. */
function describeUnfinishedJoins(
    owner: string,
    cluster: ClusterFacts,
    unfinishedOperations: readonly OperationRecord[],
): string[] {
    const findings: string[] = [];
    for (const member of findUnannotatedMembers(cluster)) {
        const join = unfinishedOperations.find(
            (operation) =>
                operation.kind === "add" && areInSameStack(operation.owner, owner) && isTargetOf(operation, member),
        );
        if (join === undefined) continue;
        const resource = JSON.stringify(parseOwner(join.owner).name);
        findings.push(
            `etcd member ${join.nodeName ?? member.name} (${join.target}) was added by an unfinished join of ${resource}`,
        );
    }
    return findings;
}

function isTargetOf({ nodeName, target }: OperationRecord, { name, peerHosts }: Member): boolean {
    return nodeName === name || haveCommonAddress([target], peerHosts);
}

/**
 * The members that unfinished joins have added. A record's target need not have its member's name or address. Such a
 * join accounts for one member that is newer than its record, but not for all who joined after it was abandoned.
 */
export function findJoiningMembers(cluster: ClusterFacts, unfinishedOperations: readonly OperationRecord[]): Member[] {
    const joins = unfinishedOperations.filter(({ kind }) => kind === "add" || kind === "rebuild");
    const named = cluster.members.filter((member) => joins.some((join) => isTargetOf(join, member)));
    const otherJoins = joins.filter((join) => !named.some((member) => isTargetOf(join, member)));
    const newer = findUnannotatedMembers(cluster).filter(
        (member) =>
            !named.includes(member) && otherJoins.some(({ baseline }) => !baseline.includes(memberIdToHex(member.id))),
    );
    return newer.length <= otherJoins.length ? [...named, ...newer] : named;
}

function findAnnotatedControllers(cluster: ClusterFacts): RecordedNode[] {
    // `recordedControllers` reads the EtcdMember objects; `[]` adds no entries from the Lease. The annotation stores
    // the program's `host` input, so `isHostFromProgram` selects the annotated controllers.
    return recordedControllers(cluster, []).filter(({ isHostFromProgram }) => isHostFromProgram);
}

function findUnannotatedMembers(cluster: ClusterFacts): Member[] {
    const annotatedControllers = findAnnotatedControllers(cluster);
    return cluster.members.filter(
        ({ id }) => !annotatedControllers.some(({ memberId }) => memberId === memberIdToHex(id)),
    );
}
