/** Defragments etcd's members one at a time, and clears the NOSPACE alarm. */
import { setTimeout as sleep } from "node:timers/promises";
import type { MaintainedEtcd } from "../adapters/etcd";
import { Deadline } from "../basics/deadline";
import { ApiError, MkeError, RefusedError } from "../basics/errors";
import { isOutOfSpace, RAISE_QUOTA } from "../basics/etcd-space";
import type { Log } from "../basics/log";
import { optional } from "../basics/optional";
import { withProgressLog } from "../basics/progress";
import { inMiB } from "../basics/text";
import { type DefragMember, nameOf, nextToDefragment } from "../decide/plans/plan-defrag";
import { isRefusal } from "../decide/plans/refusal";

export const DEFRAGMENTING = "defragmenting etcd";
/** Milliseconds for a member to catch up after its defragmentation. */
const RECOVERY = { limit: 60_000, pause: 1000 };

/** A member's own etcd, reached through its host. */
export interface MemberAccess {
    readonly id: bigint;
    readonly etcd: MaintainedEtcd;
    readonly diskFreeMiB: number;
}

export interface Defragmentation {
    readonly access: readonly [MemberAccess, ...MemberAccess[]];
    /** etcd has a NOSPACE alarm. */
    readonly isFull: boolean;
    /** The time limit for each member. */
    readonly seconds: number;
    /** Called before each member is defragmented. Throws to abort. */
    readonly proceed: () => Promise<void>;
    readonly log: Log;
}

export interface DefragReport {
    /** In the order in which they were defragmented; sizes in bytes. */
    readonly members: readonly { readonly name: string; readonly before: number; readonly after: number }[];
    /** The members that could not be reached while etcd was full. */
    readonly skipped: readonly string[];
    readonly clearedAlarm: boolean;
}

export async function defragmentMembers(request: Defragmentation): Promise<DefragReport> {
    const { access, isFull, seconds, proceed, log } = request;
    const done = new Map<bigint, DefragReport["members"][number]>();
    // A full etcd must be compacted here, because the API server's own compaction needs a write. The revision is read
    // only once, since it does not change while etcd rejects writes.
    const revision = isFull ? (await access[0].etcd.usage()).revision : undefined;
    for (;;) {
        const { members, next } = await decide(request, new Set(done.keys()));
        const [member, etcd] = [members.find(({ id }) => id === next), access.find(({ id }) => id === next)?.etcd];
        if (member === undefined || etcd === undefined) {
            if (isFull) await clearAlarm(request);
            const skipped = members.filter(({ isDone }) => !isDone).map(nameOf);
            return { members: [...done.values()], skipped, clearedAlarm: isFull };
        }
        await proceed();
        const name = nameOf(member);
        const { size: before } = await etcd.usage();
        await withProgressLog(
            log,
            `defragmenting ${name}`,
            Deadline.afterSeconds(seconds, "--timeout"),
            async (deadline) => {
                if (revision !== undefined) await etcd.compact(revision, deadline);
                await etcd.defragment(deadline);
            },
        );
        const { size: after } = await etcd.usage();
        log.line(`defragmented ${name}: ${inMiB(before)} → ${inMiB(after)}`);
        done.set(member.id, { name, before, after });
    }
}

/** Selects the next member. Once a member has been defragmented, gives the cluster time to recover before refusing. */
async function decide(
    { access, isFull }: Defragmentation,
    done: ReadonlySet<bigint>,
): Promise<{ members: readonly DefragMember[]; next: bigint | undefined }> {
    const [{ etcd: first }] = access;
    const recovery = Deadline.after(done.size === 0 ? 0 : RECOVERY.limit);
    for (;;) {
        const [list, { leaderId }, alarms] = await Promise.all([first.members(), first.status(), first.alarms()]);
        const probes = list.members.map(async ({ id, name }): Promise<DefragMember> => {
            const own = access.find((one) => one.id === id);
            const usage = own && (await optional(own.etcd.members().then(() => own.etcd.usage())));
            const reached = own && usage && { sizeInUse: usage.sizeInUse, diskFreeMiB: own.diskFreeMiB };
            return { id, name, reached, isDone: done.has(id) };
        });
        const members = await Promise.all(probes);
        const step = nextToDefragment({ members, leaderId, alarms, isFull });
        if (!isRefusal(step)) return { members, next: step.next };
        if (!step.shouldRecheck || recovery.expired) {
            const { what, evidence, advice = "", topic } = step;
            const outcome = done.size === 0 ? "Nothing was changed." : "The remaining members were not defragmented.";
            const output = evidence.join("\n");
            throw new RefusedError({
                stage: DEFRAGMENTING,
                what,
                output,
                advice: `${outcome} ${advice}`.trim(),
                topic,
            });
        }
        await sleep(RECOVERY.pause);
    }
}

/** Clears NOSPACE, then tests a write on each member: a member that is still over its quota raises the alarm again. */
async function clearAlarm({ access }: Defragmentation): Promise<void> {
    await access[0].etcd.clearSpaceAlarms();
    try {
        for (const { etcd } of access)
            await etcd.keep("defragmented", new Date().toISOString(), await etcd.kept("defragmented"));
    } catch (cause) {
        if (!(cause instanceof MkeError && isOutOfSpace(cause.message))) throw cause;
        const what = "the database is still over its quota, so the NOSPACE alarm is back";
        throw new ApiError({ stage: DEFRAGMENTING, what, advice: RAISE_QUOTA, cause });
    }
}
