import type { Deadline } from "../../basics/deadline";

/** One controller's own etcd, by gRPC through SSH with the controller's certificates. It does and never decides. */
export interface Etcd {
    /** Linearizable by default, and then fails without quorum. Health is not part of it. */
    members(options?: { readonly linearizable: boolean }): Promise<EtcdMembers>;
    /** Of this member alone: whom it takes for the leader, whether it is a learner. */
    status(): Promise<{
        readonly memberId: bigint;
        readonly clusterId: bigint;
        readonly leaderId: bigint | undefined;
        readonly learner: boolean;
        readonly version: string;
        /** Bytes on disk, which is what the quota limits. */
        readonly dbSize: number;
    }>;
    /** In words, e.g. `NOSPACE on 2f3a…`. */
    alarms(): Promise<readonly string[]>;
    /** `not-found`: it is gone already. "unhealthy cluster" and "leader changed" are retryable errors. */
    removeMember(id: bigint): Promise<"removed" | "not-found">;
    /** Must be asked of the leader itself. */
    moveLeader(to: bigint): Promise<void>;
    /**
     * What `keep` wrote under that name. It lies beside Kubernetes' own objects, on all members: only who has a controller's
     * certificate, root on a controller, can read it. undefined: there is nothing.
     */
    kept(name: string): Promise<Kept | undefined>;
    /** Writes it in the place of what was read before (undefined: nothing was there); false where somebody else was faster. */
    keep(name: string, content: string, before: Kept | undefined): Promise<boolean>;
    close(): void;
}

/** The calls that manage one member's database file. */
export interface MaintainedEtcd extends Etcd {
    /** In bytes: the file, and the part of it that a defragmentation keeps. */
    usage(): Promise<{ readonly size: number; readonly sizeInUse: number; readonly revision: string }>;
    /** Discards the cluster's history before that revision, and waits until this member has done so. */
    compact(revision: string, deadline: Deadline): Promise<void>;
    /** Rewrites this member's file. The member serves nothing meanwhile. */
    defragment(deadline: Deadline): Promise<void>;
    /** Deactivates the NOSPACE alarms of all members. */
    clearSpaceAlarms(): Promise<void>;
}

export interface Kept {
    readonly content: string;
    /** Of etcd: another one after each change. */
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
