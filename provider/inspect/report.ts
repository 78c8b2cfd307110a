import type { LeaseObject } from "../adapters/kube";
import { defined } from "../basics/defined";
import { OWNER_ANNOTATION } from "../decide/host/names";
import { countVoters } from "../decide/plans/plan-common";
import { toleratesOneFailure } from "../decide/plans/quorum";
import { clusterProblems, whyGhost } from "../decide/state/cluster-health";
import { locksIn, operationsIn } from "../lock/peek";
import { shareAddress } from "../model/addresses";
import { type ClusterFacts, type Member, memberIdToHex, type NodeObject } from "../model/cluster";
import { partsOf } from "../model/owner";
import type { ClusterReport, MemberReport, NodeReport, Owner } from "../model/report";

export type { ClusterReport, LockReport, MemberReport, NodeReport, OperationReport, Owner } from "../model/report";

/** Data for the report that `ClusterFacts` does not include. */
export interface ExtraFacts {
    readonly leases: readonly LeaseObject[];
    readonly etcdVersion: string;
    readonly mkeVersion: string | undefined;
}

/** Converts the cluster's facts into the serialisable report that users see. */
export function reportOf(cluster: ClusterFacts, { leases, etcdVersion, mkeVersion }: ExtraFacts): ClusterReport {
    const { helper, members, nodes, now } = cluster;
    // A ghost is an etcd member without a controller.
    const isGhost = (member: Member): boolean => whyGhost(member, cluster) !== undefined;
    const describe = (member: Member): MemberReport => memberOf(member, cluster);
    return {
        id: helper.clusterId,
        caFingerprint: helper.caFingerprint,
        seenThrough: helper.address,
        versions: { k0s: helper.k0sVersion, etcd: etcdVersion, ...defined({ mke: mkeVersion }) },
        members: members.filter((member) => !isGhost(member)).map(describe),
        ghosts: members.filter(isGhost).map(describe),
        nodes: nodes.map(nodeOf),
        locks: locksIn(leases, now).map((lock) => ({ ...lock, owner: ownerIn(lock.owner) })),
        operations: operationsIn(leases).map(({ record: { kind, owner, target }, held }) => ({
            ...{ kind, owner: ownerIn(owner), host: target, running: held },
        })),
        problems: clusterProblems(cluster, { nodeNames: [], memberIds: [] }).map(({ what }) => what),
        canLoseController: toleratesOneFailure(countVoters(cluster)),
    };
}

function memberOf(member: Member, { leaderId, controlNodes }: ClusterFacts): MemberReport {
    const { id, name, peerHosts, learner, health } = member;
    const own = controlNodes.find(({ addresses }) => shareAddress(addresses, peerHosts));
    return {
        ...{ id: memberIdToHex(id), name, addresses: peerHosts, healthy: health === "healthy" },
        role: learner ? "learner" : id === leaderId ? "leader" : "voter",
        ...defined({ k0sVersion: own?.k0sVersion }),
    };
}

function nodeOf({ name, addresses, ready, unschedulable, annotations }: NodeObject): NodeReport {
    const owner = annotations[OWNER_ANNOTATION];
    return {
        ...{ name, addresses, ready, schedulable: !unschedulable },
        ...(owner !== undefined && { owner: ownerIn(owner) }),
    };
}

export function ownerIn(text: string): Owner {
    const { stack } = partsOf(text);
    return { stack, resource: text.slice(stack.length + 1) };
}
