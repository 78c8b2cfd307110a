import type { Deadline } from "../../basics/deadline";

/** A gRPC client for one controller's etcd, tunnelled through SSH and using that controller's certificates. */
export interface Etcd extends Disposable {
    /** Linearizable by default, in which case it fails without quorum. It does not report health. */
    members(options?: { readonly linearizable: boolean }): Promise<EtcdMembers>;
    /** This member's own view, which may differ from that of the other members. */
    status(): Promise<{
        readonly memberId: bigint;
        readonly clusterId: bigint;
        readonly leaderId: bigint | undefined;
        readonly learner: boolean;
        readonly version: string;
        /** Bytes on disk, which is what the quota limits. */
        readonly dbSize: number;
        /** The last write that this member has applied. */
        readonly revision: bigint;
    }>;
    /** The UID of kube-system in this member's own data, which needs no quorum. Undefined if it is encrypted at rest. */
    readLocalClusterId(): Promise<string | undefined>;
    /** Formatted for messages, such as `NOSPACE on 2f3a…`. */
    alarms(): Promise<readonly string[]>;
    /**
     * Returns `not-found` if the member was already removed. "unhealthy cluster" and "leader changed" are
     * `api-busy` failures.
     */
    removeMember(id: bigint): Promise<"removed" | "not-found">;
    /** Must be called on the current leader. */
    moveLeader(targetId: bigint): Promise<void>;
    /**
     * Reads the value that `compareAndSwap` stored under this name, if any. It is replicated to all members but is
     * outside the Kubernetes API, so reading it requires a controller's certificate, that is, root on a controller.
     */
    getValue(name: string): Promise<StoredEtcdValue | undefined>;
    /**
     * Stores the value only if the key still has the revision of `expected`, or is absent if `expected` is undefined.
     * Returns false on a conflict.
     */
    compareAndSwap(name: string, content: string, expected: StoredEtcdValue | undefined): Promise<boolean>;
    /** The names of the values that begin with `directory`, without that prefix. */
    listNames(directory: string): Promise<readonly string[]>;
    /** Succeeds if the value does not exist. */
    deleteValue(name: string): Promise<void>;
    close(): void;
}

/** The calls that manage one member's database file. */
export interface EtcdWithMaintenance extends Etcd {
    /** `size` is the size of the database file in bytes. `sizeInUse` is what would remain after a defragmentation. */
    usage(): Promise<{ readonly size: number; readonly sizeInUse: number; readonly revision: string }>;
    /** Discards the cluster's history before that revision, and waits until this member has done so. */
    compact(revision: string, deadline: Deadline): Promise<void>;
    /** Rewrites this member's file. The member serves nothing meanwhile. */
    defragment(deadline: Deadline): Promise<void>;
    /** Deactivates the NOSPACE alarms of all members. */
    clearSpaceAlarms(): Promise<void>;
}

export interface EtcdWithRanges extends EtcdWithMaintenance {
    /** The keys in a directory, which must end with "/", each with the first `bytes` of its value. Stops near `limit`. */
    listValues(
        directory: string,
        options: { readonly bytes: number; readonly limit: number },
        deadline: Deadline,
    ): Promise<(readonly [key: string, value: Buffer])[]>;
}

export interface StoredEtcdValue {
    readonly content: string;
    /** The key's modification revision in etcd. */
    readonly revision: string;
}

export interface EtcdMembers {
    readonly clusterId: bigint;
    readonly members: readonly {
        readonly id: bigint;
        readonly name: string;
        readonly peerUrls: readonly string[];
        readonly learner: boolean;
    }[];
}
