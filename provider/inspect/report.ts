import type { LeaseObject } from "../adapters/kube";
import { omitUndefined } from "../basics/omit-undefined";
import { OWNER_ANNOTATION } from "../decide/host/names";
import { countVoters } from "../decide/plans/plan-common";
import { toleratesOneFailure } from "../decide/etcd/quorum";
import { clusterProblems } from "../decide/health/cluster-health";
import { findGhostReason } from "../model/membership/ghost";
import { describeHeldLocks, listUnfinishedOperations } from "../lock/read-locks";
import { haveCommonAddress } from "../model/addresses";
import { type ClusterFacts, type Member, memberIdToHex, type NodeObject } from "../model/cluster";
import { parseOwner } from "../model/program/owner";
import type { ClusterReport, MemberReport, NodeReport, Owner } from "../model/report";

export type { ClusterReport, LockReport, MemberReport, NodeReport, OperationReport, Owner } from "../model/report";
export { clusterHeadline, describeFaultTolerance, unhealthyVotersAdvice } from "../decide/etcd/headline";

/** Data for the report that `ClusterFacts` does not include. */
export interface ExtraFacts {
    readonly leases: readonly LeaseObject[];
    readonly etcdVersion: string;
    readonly mkeVersion: string | undefined;
}

/** Converts the cluster's facts into the serialisable report that users see. */
export function buildClusterReport(
    cluster: ClusterFacts,
    { leases, etcdVersion, mkeVersion }: ExtraFacts,
): ClusterReport {
    // The helper is the controller through which the cluster was read.
    const { helperController, members, nodes, now } = cluster;
    const isGhost = (member: Member): boolean => findGhostReason(member, cluster) !== undefined;
    const describe = (member: Member): MemberReport => buildMemberReport(member, cluster);
    return {
        id: helperController.clusterId,
        caFingerprint: helperController.caFingerprint,
        seenThrough: helperController.address,
        versions: { k0s: helperController.k0sVersion, etcd: etcdVersion, ...omitUndefined({ mke: mkeVersion }) },
        members: members.filter((member) => !isGhost(member)).map(describe),
        ghosts: members.filter(isGhost).map(describe),
        nodes: nodes.map(buildNodeReport),
        locks: describeHeldLocks(leases, now).map((lock) => ({ ...lock, owner: toOwnerReport(lock.owner) })),
        operations: listUnfinishedOperations(leases).map(({ record: { kind, owner, target }, isLockHeld }) => ({
            kind,
            owner: toOwnerReport(owner),
            host: target,
            running: isLockHeld,
        })),
        problems: clusterProblems(cluster, { nodeNames: [], memberIds: [] }).map(({ what }) => what),
        canLoseController: toleratesOneFailure(countVoters(cluster)),
    };
}

function buildMemberReport(member: Member, { leaderId, controlNodes }: ClusterFacts): MemberReport {
    const { id, name, peerHosts, learner, health } = member;
    const controlNode = controlNodes.find(({ addresses }) => haveCommonAddress(addresses, peerHosts));
    const votingRole = id === leaderId ? "leader" : "voter";
    return {
        id: memberIdToHex(id),
        name,
        addresses: peerHosts,
        healthy: health === "healthy",
        role: learner ? "learner" : votingRole,
        ...omitUndefined({ k0sVersion: controlNode?.k0sVersion }),
    };
}

function buildNodeReport({ name, addresses, ready, unschedulable, annotations }: NodeObject): NodeReport {
    const owner = annotations[OWNER_ANNOTATION];
    return {
        name,
        addresses,
        ready,
        schedulable: !unschedulable,
        ...(owner !== undefined && { owner: toOwnerReport(owner) }),
    };
}

/** Splits an owner ID, which identifies the Pulumi resource that manages a node, into its stack and resource parts. */
export function toOwnerReport(ownerId: string): Owner {
    const { stack } = parseOwner(ownerId);
    return { stack, resource: ownerId.slice(stack.length + 1) };
}
