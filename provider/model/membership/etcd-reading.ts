import type { Member } from "../cluster";

export type MemberState = Pick<Member, "id" | "learner" | "health">;

/** etcd's members, as a read that began at `startedAt` (a `performance.now()` value) found them. */
export interface EtcdReading {
    /** Undefined if the read has failed. */
    readonly members: readonly MemberState[] | undefined;
    readonly startedAt: number;
}
