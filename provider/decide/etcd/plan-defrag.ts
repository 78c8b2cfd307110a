/** Decides whether etcd's members may be defragmented, and in which order. */
import { formatMiB } from "../../basics/text";
import { memberIdToHex } from "../../model/cluster";
import { type Refusal, refuse } from "../plans/refusal";

const MIB = 1024 ** 2;

export interface DefragMember {
    readonly id: bigint;
    readonly name: string;
    /** Undefined unless the member has just served a linearizable read through its own host. */
    readonly diskUsage: { readonly sizeInUse: number; readonly diskFreeMiB: number } | undefined;
    /** The running command has already defragmented this member. */
    readonly isDone: boolean;
}

export interface DefragSituation {
    readonly members: readonly DefragMember[];
    readonly leaderId: bigint | undefined;
    readonly alarms: readonly string[];
    /** etcd rejected writes when the command began. */
    readonly isFull: boolean;
}

/** `next`: undefined once all members that can be reached are done. */
export type DefragStep = { readonly kind: "defrag"; readonly next: bigint | undefined };

export function isSpaceAlarm(alarm: string): boolean {
    return alarm.startsWith("NOSPACE");
}

/**
 * A member serves nothing while it is defragmented, so all others must be healthy. A full etcd is the exception: it
 * already rejects writes, and a dead member cannot be removed until writes work again.
 */
export function nextToDefragment({ members, leaderId, alarms, isFull }: DefragSituation): DefragStep | Refusal {
    const otherAlarms = alarms.filter((alarm) => !isSpaceAlarm(alarm));
    if (otherAlarms.length > 0)
        return refuse("etcd has an alarm other than NOSPACE", otherAlarms, "unhealthy-bystander");
    const unavailableMembers = members.filter(({ diskUsage }) => diskUsage === undefined);
    if (unavailableMembers.length > 0 && !isFull) {
        const evidence = unavailableMembers.map(
            (member) => `${memberDisplayName(member)} is not healthy, or no listed host leads to it`,
        );
        return {
            ...refuse("all etcd members must be healthy voters", evidence, "unhealthy-bystander"),
            shouldRecheck: true,
            advice: "Recover these controllers, and list all controllers in the file or with --controller.",
        };
    }
    const pending = members.flatMap(({ diskUsage, ...member }) =>
        diskUsage === undefined || member.isDone ? [] : [{ ...member, ...diskUsage }],
    );
    const shortOfSpace = pending.filter(({ sizeInUse, diskFreeMiB }) => diskFreeMiB * MIB < sizeInUse);
    if (shortOfSpace.length > 0) {
        const evidence = shortOfSpace.map(
            (member) =>
                `${memberDisplayName(member)} needs ${formatMiB(member.sizeInUse)}, and has ${member.diskFreeMiB} MiB free`,
        );
        return {
            ...refuse("defragmenting writes a copy of the database", evidence),
            advice: "Free disk space on these hosts.",
        };
    }
    // The leader goes last.
    const nextMember = pending.find(({ id }) => id !== leaderId) ?? pending[0];
    return { kind: "defrag", next: nextMember?.id };
}

export function memberDisplayName({ id, name }: Pick<DefragMember, "id" | "name">): string {
    return name === "" ? memberIdToHex(id) : name;
}
