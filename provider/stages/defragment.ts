/** Defragments etcd's members one at a time, and clears the NOSPACE alarm. */
import { setTimeout as sleep } from "node:timers/promises";
import type { EtcdWithMaintenance } from "../adapters/etcd";
import { Deadline } from "../basics/deadline";
import { ApiError, isFailure, RefusedError } from "../basics/errors";
import { isOutOfSpace, RAISE_QUOTA_ADVICE } from "../basics/etcd-space";
import type { Log } from "../basics/log";
import { bestEffort } from "../basics/best-effort";
import { withProgressLog } from "../basics/progress";
import { formatMiB } from "../basics/text";
import { type DefragMember, memberDisplayName, nextToDefragment } from "../decide/etcd/plan-defrag";
import { isRefusal } from "../decide/plans/refusal";

export const DEFRAG_STAGE = "defragmenting etcd";
/** Milliseconds to wait for a member to catch up after its defragmentation, in total and between polls. */
const RECOVERY_WAIT_MS = { limit: 60_000, pause: 1000 };

/** A client for one etcd member, connected through that member's host. */
export interface MemberClient {
    readonly id: bigint;
    readonly etcd: EtcdWithMaintenance;
    readonly diskFreeMiB: number;
}

export interface DefragRequest {
    readonly memberClients: readonly [MemberClient, ...MemberClient[]];
    /** etcd has a NOSPACE alarm. */
    readonly isFull: boolean;
    /** The time limit for each member. */
    readonly timeoutSeconds: number;
    /** Called before each member is defragmented. Throws to abort. */
    readonly assertMayProceed: () => Promise<void>;
    readonly log: Log;
}

export interface DefragReport {
    /** In the order in which they were defragmented; sizes in bytes. */
    readonly members: readonly { readonly name: string; readonly before: number; readonly after: number }[];
    /** The members that could not be reached while etcd was full. */
    readonly skipped: readonly string[];
    readonly clearedAlarm: boolean;
}

export async function defragmentMembers(request: DefragRequest): Promise<DefragReport> {
    const { memberClients, isFull, timeoutSeconds, assertMayProceed, log } = request;
    const results = new Map<bigint, DefragReport["members"][number]>();
    // A full etcd must be compacted here, because the API server's own compaction needs a write. The revision is read
    // only once, since it does not change while etcd rejects writes.
    const revision = isFull ? (await memberClients[0].etcd.usage()).revision : undefined;
    for (;;) {
        const { members, next } = await selectNextMember(request, new Set(results.keys()));
        const member = members.find(({ id }) => id === next);
        const etcd = memberClients.find(({ id }) => id === next)?.etcd;
        if (member === undefined || etcd === undefined) {
            if (isFull) await clearAlarm(request);
            const skipped = members.filter(({ isDone }) => !isDone).map(memberDisplayName);
            return { members: [...results.values()], skipped, clearedAlarm: isFull };
        }
        await assertMayProceed();
        const name = memberDisplayName(member);
        const { size: before } = await etcd.usage();
        await withProgressLog(
            log,
            `defragmenting ${name}`,
            Deadline.afterSeconds(timeoutSeconds, "--timeout"),
            async (deadline) => {
                if (revision !== undefined) await etcd.compact(revision, deadline);
                await etcd.defragment(deadline);
            },
        );
        const { size: after } = await etcd.usage();
        log.line(`defragmented ${name}: ${formatMiB(before)} → ${formatMiB(after)}`);
        results.set(member.id, { name, before, after });
    }
}

/** Selects the next member. Once a member has been defragmented, gives the cluster time to recover before refusing. */
async function selectNextMember(
    { memberClients, isFull }: DefragRequest,
    finishedIds: ReadonlySet<bigint>,
): Promise<{ members: readonly DefragMember[]; next: bigint | undefined }> {
    const [{ etcd: firstClient }] = memberClients;
    const recoveryDeadline = Deadline.after(finishedIds.size === 0 ? 0 : RECOVERY_WAIT_MS.limit);
    for (;;) {
        const [memberList, { leaderId }, alarms] = await Promise.all([
            firstClient.members(),
            firstClient.status(),
            firstClient.alarms(),
        ]);
        const probes = memberList.members.map(async ({ id, name }): Promise<DefragMember> => {
            const client = memberClients.find((candidate) => candidate.id === id);
            const diskUsage = client && (await readDiskUsage(client));
            return { id, name, diskUsage, isDone: finishedIds.has(id) };
        });
        const members = await Promise.all(probes);
        const step = nextToDefragment({ members, leaderId, alarms, isFull });
        if (!isRefusal(step)) return { members, next: step.next };
        if (!step.shouldRecheck || recoveryDeadline.expired) {
            const { what, evidence, advice = "", topic } = step;
            const outcome =
                finishedIds.size === 0 ? "Nothing was changed." : "The remaining members were not defragmented.";
            throw new RefusedError({
                stage: DEFRAG_STAGE,
                what,
                evidence,
                advice: `${outcome} ${advice}`.trim(),
                topic,
            });
        }
        await sleep(RECOVERY_WAIT_MS.pause);
    }
}

/** Returns undefined if the member is unhealthy. */
async function readDiskUsage({ etcd, diskFreeMiB }: MemberClient): Promise<DefragMember["diskUsage"]> {
    // `members()` is a linearizable read, used here to test that the member is healthy.
    const usage = await bestEffort(etcd.members().then(() => etcd.usage()));
    return usage && { sizeInUse: usage.sizeInUse, diskFreeMiB };
}

/** Clears NOSPACE, then tests a write on each member: a member that is still over its quota raises the alarm again. */
async function clearAlarm({ memberClients }: DefragRequest): Promise<void> {
    await memberClients[0].etcd.clearSpaceAlarms();
    try {
        for (const { etcd } of memberClients)
            await etcd.compareAndSwap("defragmented", new Date().toISOString(), await etcd.getValue("defragmented"));
    } catch (cause) {
        if (!(isFailure(cause) && isOutOfSpace(cause.message))) throw cause;
        const what = "the database is still over its quota, so the NOSPACE alarm is back";
        throw new ApiError({ stage: DEFRAG_STAGE, what, advice: RAISE_QUOTA_ADVICE, cause });
    }
}
