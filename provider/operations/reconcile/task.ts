import type { MkeError } from "../../basics/errors";
import type { SkipDeletePlan } from "../../decide/plans/plan";
import type { Refusal } from "../../decide/plans/refusal";
import type { Facts, Plan } from "../../decide/tasks/facts";
import type { HeldLock } from "../../lock";
import type { Action } from "../../run/in-flight";
import type { Session } from "./session";

/**
 * One pass of the reconcile loop: its connections, the facts that it gathered, and the plan that it derived from them.
 */
export interface Round<P = unknown> {
    readonly session: Session;
    readonly facts: Facts;
    readonly plan: P;
    /** The lock that the round holds, or `NO_LOCK` before the lock is taken. */
    readonly held: HeldLock;
}

/** Runs instead of the task if the only controller cannot start and the program allows giving the cluster up. */
export type AbandonClusterHandler<T> = (refusal: MkeError) => T | Promise<T>;

/**
 * The callbacks with which an add, update or removal plugs into the reconcile loop. Only a task that returns no value
 * may plan to do nothing (`SkipDeletePlan`).
 */
export interface Task<P extends Plan, T> {
    readonly action: Action;
    /**
     * Must have no side effects. It is called before and after the lock is taken, and only the second plan is applied
     * (safety.md 7).
     */
    readonly plan: (facts: Facts) => P | Refusal | (undefined extends T ? SkipDeletePlan : never);
    /** Shares what a plan has found with the run's other operations. */
    readonly onPlanned?: (facts: Facts, plan: P | Refusal | SkipDeletePlan) => void;
    /** Called after the first plan. If it returns a value, the task ends with that value and takes no lock. */
    readonly resultWithoutLock?: (round: Round<P>) => T | undefined;
    /** Slow preparation before the lock. It must not change the node or the cluster. */
    readonly prepare?: (round: Round<P>) => Promise<void>;
    /**
     * Whether to lock the host's machine ID as well as the node. Default: true, unless the state records a different
     * machine.
     */
    readonly locksMachine?: (facts: Facts) => boolean;
    /** Checks under the lock that must pass before dead nodes are removed for this task. */
    readonly beforeRemovingDead?: (round: Round<P>) => Promise<void>;
    readonly apply: (round: Round<P>) => Promise<T>;
    readonly abandon?: AbandonClusterHandler<T> | undefined;
}
