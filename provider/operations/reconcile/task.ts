import type { MkeError } from "../../basics/errors";
import type { LeaveAlone } from "../../decide/plans/plan";
import type { Refusal } from "../../decide/plans/refusal";
import type { Facts, Plan } from "../../decide/tasks/facts";
import type { HeldLock } from "../../lock";
import type { Action } from "../../run/in-flight";
import type { Session } from "./session";

/** A plan, with what it was derived from. */
export interface Round<P = unknown> {
    readonly session: Session;
    readonly facts: Facts;
    readonly plan: P;
    /** `NO_LOCK` before the lock is taken. */
    readonly held: HeldLock;
}

/** Runs instead of the task if the only controller cannot start and the program allows giving the cluster up. */
export type Abandon<T> = (refusal: MkeError) => T | Promise<T>;

/** What one kind of operation contributes to the reconcile loop. A task without a result may plan to leave the node alone. */
export interface Task<P extends Plan, T> {
    readonly action: Action;
    /** Has no side effects. It is called before and under the lock, and only the second plan is applied (safety.md 7). */
    readonly plan: (facts: Facts) => P | Refusal | (undefined extends T ? LeaveAlone : never);
    /** Shares what a plan has found with the run's other operations. */
    readonly onPlanned?: (facts: Facts, plan: P | Refusal | LeaveAlone) => void;
    /** A result that needs no lock. It ends the task after the first plan. */
    readonly resultWithoutLock?: (round: Round<P>) => T | undefined;
    /** Slow preparation before the lock. It must not change the node or the cluster. */
    readonly prepare?: (round: Round<P>) => Promise<void>;
    /** Whether the lock covers the host's machine besides the node. Default: unless the state records another machine. */
    readonly locksMachine?: (facts: Facts) => boolean;
    /** Checks under the lock that must pass before dead nodes are removed for this task. */
    readonly beforeRemovingDead?: (round: Round<P>) => Promise<void>;
    readonly apply: (round: Round<P>) => Promise<T>;
    readonly abandon?: Abandon<T> | undefined;
}
