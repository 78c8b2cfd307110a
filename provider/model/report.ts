/** The result of `getCluster`. These types are public, so they must not import adapters. */
import type { OperationRecord } from "./host";

/** A lock held by a running operation or left by a killed one. Times are in seconds. */
export interface ObservedLock {
    /** The name of the lock's Lease in `kube-system`. */
    readonly name: string;
    /** The resource whose operation took the lock, as `organisation/project/stack/name`. */
    readonly owner: string;
    /** The holder's machine and process, if the Lease records them. */
    readonly place?: string;
    readonly heldFor: number;
    readonly renewedAgo: number;
    /** The Lease's duration. If `renewedAgo` exceeds it, the holder has exited or cannot reach the cluster. */
    readonly lifetime: number;
}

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
export interface LockReport extends Omit<ObservedLock, "owner"> {
    /** The resource whose operation took the lock. */
    readonly owner: Owner;
}

/** An operation that started making changes and has not finished. */
export interface OperationReport extends Pick<OperationRecord, "kind"> {
    readonly owner: Owner;
    /** The `host` input of the affected node. */
    readonly host: string;
    /**
     * True while the operation's lock is held. Otherwise the stack's next `pulumi up` completes it or rolls it back.
     */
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
