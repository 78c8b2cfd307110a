/** Tells which etcd members belong to the joins that the control plane's lock records as unfinished. */
import { haveCommonAddress } from "../../model/addresses";
import { type ClusterFacts, type Member, memberIdToHex } from "../../model/cluster";
import type { OperationRecord } from "../../model/host";
import { recordedControllers, type RecordedNode } from "../identity/recorded-nodes";

export function isTargetOf({ nodeName, target }: OperationRecord, { name, peerHosts }: Member): boolean {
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
