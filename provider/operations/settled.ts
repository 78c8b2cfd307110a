import { setTimeout as sleep } from "node:timers/promises";
import type { Log } from "../basics/log";
import type { VerdictReport } from "../decide/state/etcd-verdict";
import { MATRIX, type Scenario } from "../decide/tables/matrix";
import type { NodeInputs } from "../model/inputs";
import type { Situation } from "./look";
import type { Again } from "./retry-policy";

/** States every normal join or leave passes through last up to 15 s (observed.md). Never longer than `timeouts.ready`. */
const PASSING_SECONDS = 30;
const LOOK_AGAIN_EVERY = 1000;
/** Whoever comes to the lock sooner than that has not waited for another operation, which may have changed what was seen. */
const SOON = 5000;

/** A decision; what it says of the state is that of a repair or a refusal. */
export interface Passing {
    /** True where what was seen may be another thing soon. */
    readonly lookAgain: boolean;
    /** Seconds; default 30. */
    readonly lookAgainFor?: number;
    readonly drift?: readonly string[];
    readonly what?: string;
    /** Of a plan. */
    readonly scenario?: Scenario | undefined;
    readonly verdict?: VerdictReport | undefined;
}

/** A look, and what was decided on it. */
export interface Decided<P> {
    readonly situation: Situation;
    readonly plan: P;
    readonly outlasted?: Outlasted;
}

/** What might have passed by itself, and was still there when the patience was over. */
interface Outlasted {
    readonly what: string;
    /** By this process's clock. */
    readonly at: number;
}

/**
 * Looks and decides, again for a bounded time while what was seen may pass by itself. That is no reason for another round: a lock
 * that is held stays held meanwhile. `earlier`: what was waited for in vain just now, and is not waited for again.
 */
export async function settled<P extends Passing, A extends Again = never>(
    { inputs: { timeouts }, log }: { readonly inputs: Pick<NodeInputs, "timeouts">; readonly log: Log },
    lookOnce: () => Promise<Situation | A>,
    decide: (situation: Situation) => P,
    earlier?: Outlasted,
): Promise<Decided<P> | A> {
    const started = performance.now();
    let isTold = false;
    for (;;) {
        const situation = await lookOnce();
        if (isAgain(situation)) return situation;
        const plan = decide(situation);
        const patience = Math.min(plan.lookAgainFor ?? PASSING_SECONDS, timeouts.ready);
        if (!plan.lookAgain) return { situation, plan };
        const what = describe(plan);
        const now = performance.now();
        const hasOutlasted = earlier?.what === what && started - earlier.at < SOON;
        if (hasOutlasted || now - started >= patience * 1000) return { situation, plan, outlasted: { what, at: now } };
        if (!isTold) log.line(`possibly transient, retrying for up to ${patience} s: ${what}`);
        isTold = true;
        await sleep(LOOK_AGAIN_EVERY);
    }
}

function isAgain<A extends Again>(seen: Situation | A): seen is A {
    return "again" in seen;
}

function describe({ drift = [], what, scenario, verdict }: Passing): string {
    if (what !== undefined) return what;
    if (drift.length > 0) return drift.join("; ");
    if (verdict?.passing === true) return `${verdict.verdict}: ${verdict.evidence.join("; ")}`;
    return scenario === undefined ? "k0s is still starting" : `scenario ${scenario}, ${MATRIX[scenario].title}`;
}
