/**
 * The state machine that decides whether a controller's change has broken writes (safety.md 39). An outage needs
 * evidence: a rejected write, a Secret that has become unreadable, an exit, or a server that is up and keeps failing.
 * A slow start is none.
 */
import type { RestorePoint } from "../../model/settings/restore-point";
import type {
    FailedWrite,
    FailureStreak,
    Finding,
    NotStarted,
    Observation,
    Unknown,
    Verdict,
    WriteWatch,
} from "../../model/settings/write-watch";

/** Milliseconds for which a failure must last. A leader election or a reload causes shorter ones. */
export const FAILURE_LIMIT = 20_000;
/** Milliseconds after a restart in which a server may be slow while it fills its caches. */
const WARM_UP = 45_000;
const WARM_UP_PER_GIB = 30_000;
/** Nothing is known about a longer pause between two tests, as after a lost connection. */
const MAX_GAP = 40_000;
/** k0s starts a process again after 5 s, and a single exit may be an accident. */
const MAX_PROCESS_EXITS = 2;

export function newWatch(point: RestorePoint, { isRestored }: Pick<WriteWatch, "isRestored">): WriteWatch {
    return { point, isRestored, verdict: unknown("pending", "writes have not been tested yet") };
}

export function isInOutage(watch: WriteWatch | undefined): boolean {
    return watch?.verdict.result === "outage";
}

/** Whether the latest test has failed although the controller's etcd responds, and therefore votes. */
export function failsWithRunningEtcd(watch: WriteWatch | undefined): boolean {
    return watch?.last !== undefined && "kind" in watch.last && watch.last.kind !== "etcd-down";
}

export function advance(previous: WriteWatch, last: Observation): WriteWatch {
    const isAccepted = last.type === "accepted";
    const kind = "kind" in last ? last.kind : "";
    const watch: WriteWatch = {
        ...previous,
        last,
        streak: undefined,
        hasWorked: previous.hasWorked === true || isAccepted,
        hasEtcdWorked: previous.hasEtcdWorked === true || isAccepted || kind.startsWith("api"),
        hasServed: previous.hasServed === true || isAccepted || kind.endsWith("rejects") || kind === "api-unreadable",
    };
    if (isAccepted) return { ...watch, verdict: { result: "works" } };
    const excuse = last.type === "failed" ? findOtherCause(watch, last) : undefined;
    if (excuse !== undefined) return { ...watch, verdict: excuse };
    const streak = extendStreak(previous, last);
    switch (last.type) {
        case "failed":
            return { ...watch, streak, verdict: judgeFailure(watch, last, streak, last.endedAt - streak.since) };
        case "starting":
            return { ...watch, streak, verdict: judgeStart(watch, last, streak) };
        case "unreachable":
            return { ...watch, streak, verdict: leaveToOtherChecks(watch, last, streak) };
    }
}

/** The state once `timeouts.api` has passed. A server that has not started by then never will. */
export function expire(watch: WriteWatch): WriteWatch {
    const { last, isRestored, verdict } = watch;
    if (last?.type !== "starting" || isRestored || verdict.result !== "unknown" || verdict.cause !== "pending")
        return watch;
    return { ...watch, verdict: outage(`it has not started within \`timeouts.api\`: ${last.reason}`, last.errors) };
}

function findOtherCause({ point: { tolerated } }: WriteWatch, failure: FailedWrite): Unknown | undefined {
    const { kind, reason, mayBeOverload, alsoFailsOn } = failure;
    if (kind === tolerated || (mayBeOverload && tolerated?.endsWith("down"))) return unknown("as-before", reason);
    if (!mayBeOverload || alsoFailsOn === undefined) return undefined;
    return unknown("pending", `writes fail through the controller ${alsoFailsOn} too: ${reason}`);
}

function extendStreak({ last: previous, streak: before }: WriteWatch, last: Observation): FailureStreak {
    const continues = previous !== undefined && before !== undefined && last.startedAt - previous.endedAt <= MAX_GAP;
    const streak = continues ? before : { since: last.startedAt, unchangedFor: 0, failedFor: 0, newExits: [] };
    const duration = last.endedAt - last.startedAt;
    const isUnchanged = continues && symptomOf(previous) === symptomOf(last);
    const added = continues && previous.type === last.type ? last.endedAt - previous.endedAt : duration;
    return {
        ...streak,
        unchangedFor: isUnchanged ? streak.unchangedFor + added : duration,
        failedFor: streak.failedFor + (last.type === "failed" ? added : 0),
        ...(last.type === "starting" && countExits(streak, last)),
    };
}

function symptomOf(finding: Finding): string {
    return "kind" in finding ? `${finding.type} ${finding.kind}` : finding.type;
}

function countExits(streak: FailureStreak, start: NotStarted): Pick<FailureStreak, "oldExits" | "newExits"> {
    const { oldExits = start.exits, newExits } = streak;
    const knownIds = [...oldExits, ...newExits].map(({ id }) => id);
    const unseen = start.exits.filter(({ id }) => !knownIds.includes(id));
    const reported = start.hasK0sExited && !knownIds.includes("service") ? [{ process: "k0s", id: "service" }] : [];
    return { oldExits, newExits: [...newExits, ...unseen, ...reported] };
}

function judgeFailure(watch: WriteWatch, failure: FailedWrite, streak: FailureStreak, elapsed: number): Verdict {
    const { kind, reason } = failure;
    if (kind === "etcd-down" && !stopsQuorum(watch)) return leaveToOtherChecks(watch, failure, streak);
    if (kind === "api-unreadable")
        return streak.unchangedFor >= FAILURE_LIMIT
            ? { result: "outage", reason, evidence: [], isUnreadable: true }
            : unknown("pending", `it cannot read Secrets: ${reason}`);
    const warmUp = WARM_UP + (WARM_UP_PER_GIB * watch.point.databaseBytes) / 2 ** 30;
    // After a rollback nothing is left to undo. Only lasting rejections count, which show that it was not enough.
    const limits = watch.isRestored
        ? { "etcd-rejects": FAILURE_LIMIT, "api-rejects": warmUp }
        : { "etcd-rejects": 0, "api-rejects": FAILURE_LIMIT };
    const keepsRejecting = (kind === "etcd-rejects" || kind === "api-rejects") && streak.unchangedFor >= limits[kind];
    const keepsFailing = !watch.isRestored && streak.failedFor >= FAILURE_LIMIT && elapsed >= warmUp;
    return keepsRejecting || keepsFailing ? outage(reason) : unknown("pending", "it does not accept writes yet");
}

function judgeStart(watch: WriteWatch, start: NotStarted, streak: FailureStreak): Verdict {
    // An etcd that has worked since the restart stops when k0s gives up on the API server.
    const concernsChange =
        start.kind !== "etcd-down" || stopsQuorum(watch) || (isFirstStart(watch) && watch.hasEtcdWorked);
    if (!concernsChange) return leaveToOtherChecks(watch, start, streak);
    // k0s also exits if the other etcd member is down.
    const mayWaitForPeer = watch.point.peers.length > 0 && start.mayLackQuorum === true;
    const exited = streak.newExits.map(({ process }) => process).filter((name) => name !== "k0s" || !mayWaitForPeer);
    const looping = exited.find((name) => exited.filter((other) => other === name).length >= MAX_PROCESS_EXITS);
    const culprit = looping ?? exited.find((name) => name === "k0s");
    if (culprit !== undefined && !watch.isRestored) return outage(`${culprit} does not stay up`, start.errors);
    return unknown("pending", `its ${start.kind === "etcd-down" ? "etcd" : "API server"} is still starting`);
}

/** A member that is down stops the cluster's writes only if there are fewer than three. */
function stopsQuorum(watch: WriteWatch): boolean {
    return isFirstStart(watch) && watch.point.peers.length < 2;
}

/** The change has restarted k0s, and no test has passed since. A later stop has another cause, such as a reboot. */
function isFirstStart({ point, hasWorked }: WriteWatch): boolean {
    return point.settings !== undefined && hasWorked !== true;
}

/** The old settings are awaited for as long as the caller allows, because no other check follows a rollback. */
function leaveToOtherChecks(watch: WriteWatch, { reason }: { reason: string }, streak: FailureStreak): Unknown {
    const isLasting = !watch.isRestored && streak.unchangedFor >= FAILURE_LIMIT;
    return unknown(isLasting ? "undecidable" : "pending", `it does not accept writes yet: ${reason}`);
}

function outage(reason: string, evidence: readonly string[] = []): Verdict {
    return { result: "outage", reason, evidence };
}

function unknown(cause: Unknown["cause"], reason: string): Unknown {
    return { result: "unknown", cause, reason };
}
