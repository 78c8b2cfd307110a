import type { LeaseObject } from "../adapters/kube";
import { defined } from "../basics/defined";
import { OWNER_ANNOTATION } from "../decide/host/names";
import { countVoters } from "../decide/plans/plan-common";
import { outlivesOne } from "../decide/plans/quorum";
import { clusterProblems, whyGhost } from "../decide/state/cluster-health";
import { locksIn, type LockSeen, operationsIn } from "../lock/peek";
import { shareAddress } from "../model/addresses";
import { type ClusterFacts, type Member, memberIdToHex, type NodeObject } from "../model/cluster";
import type { OperationRecord } from "../model/host";
import { partsOf } from "../model/owner";

/** The Pulumi resource that owns a node, lock or operation. */
export interface Owner {
    /** The stack, as `organization/project/stack`. */
    readonly stack: string;
    /** The resource name, prefixed with the types of its parents, if any, as in its URN. */
    readonly resource: string;
}

/** An etcd member. */
export interface MemberReport {
    /** The member ID in hexadecimal, as in EtcdMember objects. */
    readonly id: string;
    /** The member name; empty if the member never started. */
    readonly name: string;
    readonly addresses: readonly string[];
    /** A `learner` does not vote yet. */
    readonly role: "leader" | "voter" | "learner";
    /** Whether the API server on the member's own controller confirmed that the member is healthy. */
    readonly healthy: boolean;
    /** The k0s version of the member's controller, if k0s reports it. */
    readonly k0sVersion?: string;
}

/** A Kubernetes Node. */
export interface NodeReport {
    readonly name: string;
    readonly addresses: readonly string[];
    readonly ready: boolean;
    /** False while the Node is cordoned. */
    readonly schedulable: boolean;
    /** The resource that manages the Node, if any. */
    readonly owner?: Owner;
}

/** A lock held by a running operation or left by a killed one. Times are in seconds. */
export interface LockReport extends Omit<LockSeen, "owner"> {
    /** The resource whose operation took the lock. */
    readonly owner: Owner;
}

/** An operation that started making changes and has not finished. */
export interface OperationReport extends Pick<OperationRecord, "kind"> {
    readonly owner: Owner;
    /** The `host` input of the affected node. */
    readonly host: string;
    /** True while the operation's lock is held. Otherwise the stack's next `pulumi up` completes it or rolls it back. */
    readonly running: boolean;
}

/** A snapshot of a cluster. Contains no secrets. */
export interface ClusterReport {
    /** UID of the `kube-system` namespace. */
    readonly id: string;
    /** `sha256:<hex>` of the public key of the cluster's CA. */
    readonly caFingerprint: string;
    /** The address of the controller that the report was read from. */
    readonly seenThrough: string;
    readonly versions: {
        /** The k0s version of the controller that the report was read from. */
        readonly k0s: string;
        readonly etcd: string;
        /** The MKE version; absent if the cluster has no MkeConfig. */
        readonly mke?: string;
    };
    /** The etcd members that belong to a controller. */
    readonly members: readonly MemberReport[];
    /** The etcd members without a running controller. They raise the quorum but never vote. */
    readonly ghosts: readonly MemberReport[];
    readonly nodes: readonly NodeReport[];
    readonly locks: readonly LockReport[];
    readonly operations: readonly OperationReport[];
    /** Problems that currently block adding or removing a controller. */
    readonly problems: readonly string[];
    /** Whether etcd keeps quorum if one healthy controller fails. */
    readonly canLoseController: boolean;
}

/** What was asked besides. */
export interface Besides {
    readonly leases: readonly LeaseObject[];
    readonly etcdVersion: string;
    readonly mkeVersion: string | undefined;
}

/** Puts facts and what other parts decide on them into words and plain values. */
export function reportOf(cluster: ClusterFacts, { leases, etcdVersion, mkeVersion }: Besides): ClusterReport {
    const { helper, members, nodes, now } = cluster;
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
        canLoseController: outlivesOne(countVoters(cluster)),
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
