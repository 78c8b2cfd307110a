/**
 * A cluster passes through transient states that look like faults. For example, a controller that has just joined etcd
 * has no EtcdMember object for a few seconds. An operation that finds such a state waits for it to pass before acting.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { throwIfCancelled } from "../../basics/cancel-scope";
import type { Log } from "../../basics/log";
import type { VerdictReport } from "../../decide/etcd/etcd-verdict";
import { HOST_CONDITIONS } from "../../decide/tables/host-conditions";
import type { Scenario } from "../../decide/tables/matrix-steps";
import type { Facts, Plan } from "../../decide/tasks/facts";
import type { Drift } from "../../model/drift";
import { summarizeDrift } from "../../model/drift-sentences";
import type { NodeInputs } from "../../model/inputs";

/**
 * How long to wait for a transient state to pass, capped by `timeouts.ready`. In a normal join or leave, such states
 * last up to 15 s (observed.md).
 */
const TRANSIENT_SECONDS = 30;
const POLL_INTERVAL_MS = 1000;
/**
 * For this long after a wait has timed out, `planUntilStable` does not wait for the same state again. After a longer
 * gap the cluster may have changed, so a new wait is worthwhile.
 */
const RECENT_WAIT_MS = 5000;

/** What a plan or a refusal may report about a transient state. */
export interface TransientStateReport extends Pick<Plan, "shouldRecheck" | "recheckSeconds" | "briefOutage"> {
    readonly reported?: readonly Drift[];
    readonly drift?: readonly Drift[];
    /** The reason for a refusal. */
    readonly what?: string;
    /** The classification of the host and its Kubernetes objects: a key of `MATRIX` (node-matrix.md). */
    readonly scenario?: Scenario | undefined;
    /** The classification of the node's etcd membership. */
    readonly verdict?: VerdictReport | undefined;
}

export interface StablePlan<P> {
    readonly facts: Facts;
    readonly plan: P;
    /** Set if the wait timed out. The plan is then based on the state that did not pass. */
    readonly persistentState?: PersistentState;
}

/** A state that looked transient, and still existed when the wait ended. */
export interface PersistentState {
    readonly description: string;
    readonly observedAt: number;
}

/**
 * Repeats `gather` and `decide` until the plan no longer reports a transient state (`shouldRecheck`), or time runs out.
 *
 * An operation calls this twice: before and after it locks the cluster. It passes the first call's `persistentState` to
 * the second call as `earlierState`, to avoid waiting twice for the same state.
 */
export async function planUntilStable<P extends TransientStateReport>(
    { inputs: { timeouts }, log }: { readonly inputs: Pick<NodeInputs, "timeouts">; readonly log: Log },
    gather: () => Promise<Facts>,
    decide: (facts: Facts) => P,
    earlierState?: PersistentState,
): Promise<StablePlan<P>> {
    const startedAt = performance.now();
    // What follows an outage, such as the start of k0s, gets its full time too.
    let lastOutageAt = startedAt;
    const outagesSeenAt = new Map<string, number>();
    for (let isFirst = true; ; isFirst = false) {
        const facts = await gather();
        const plan = decide(facts);
        if (!plan.shouldRecheck) return { facts, plan };
        const description = describeTransientState(plan);
        const observedAt = performance.now();
        // A node loses its protection when the wait for its outage ends, so each outage gets its full time.
        const isOutage = plan.briefOutage !== undefined;
        const isNewOutage = isOutage && !outagesSeenAt.has(description);
        if (isNewOutage) outagesSeenAt.set(description, observedAt);
        const seconds = Math.min(plan.recheckSeconds ?? TRANSIENT_SECONDS, isOutage ? Infinity : timeouts.ready);
        const waitedMs = observedAt - (outagesSeenAt.get(description) ?? lastOutageAt);
        if (isOutage) lastOutageAt = observedAt;
        const hasAlreadyWaited =
            earlierState?.description === description && startedAt - earlierState.observedAt < RECENT_WAIT_MS;
        if (hasAlreadyWaited || waitedMs >= seconds * 1000)
            return { facts, plan, persistentState: { description, observedAt } };
        if (isFirst || isNewOutage) log.line(`possibly transient, retrying for up to ${seconds} s: ${description}`);
        await sleep(POLL_INTERVAL_MS);
        throwIfCancelled("planning the operation");
    }
}

function describeTransientState(report: TransientStateReport): string {
    const { drift = [], reported = [], what, briefOutage, scenario, verdict } = report;
    if (what !== undefined) return what;
    if (briefOutage !== undefined) return briefOutage;
    if (drift.length > 0) return summarizeDrift(drift);
    if (reported.length > 0) return summarizeDrift(reported);
    if (verdict?.isTransientState === true) return verdict.evidence.join("; ");
    return scenario === undefined ? "k0s is still starting" : HOST_CONDITIONS[scenario].clause;
}
