import type { MkeError } from "../../basics/errors";
import type { LeaveAlone } from "../../decide/plans/plan";
import type { Refusal } from "../../decide/plans/refusal";
import type { HeldLock } from "../../lock";
import type { OperationRecord } from "../../model/host";
import type { DepartingNode } from "../../model/intent";
import type { Action } from "../../run/in-flight";
import type { Remembered, Situation } from "../look";
import type { Session } from "../session";
import type { Decided, Passing } from "../settled";
import type { LockedSession, LockScope } from "../under-lock";

/** The facts that a plan is derived from. */
export interface Seen {
    readonly situation: Situation;
    /** What an interrupted operation left in the lock. */
    readonly record: OperationRecord | undefined;
    /** Undefined before the lock is taken. */
    readonly held: HeldLock | undefined;
}

export interface Plan extends Passing {
    readonly kind: string;
    /** Dead nodes that must leave before the rest of the plan can be applied (safety.md 25). */
    readonly removeFirst?: readonly DepartingNode[];
}

/** Runs instead of the task if the only controller cannot start and the program allows giving the cluster up. */
export type Abandon<T> = (refusal: MkeError) => T | Promise<T>;

export interface Planner<P> {
    readonly remembered: Remembered;
    /** Has no side effects. It is called before and under the lock, and only the second plan is applied (safety.md 7). */
    readonly plan: (session: Session, seen: Seen) => P;
    /** Shares what a plan has found with the run's other operations. */
    readonly onPlanned?: (decided: Decided<Plan>) => void;
}

/** What one kind of operation contributes to the reconcile loop. A task without a result may plan to leave the node alone. */
export interface Task<P extends Plan, T> extends Planner<P | Refusal | (undefined extends T ? LeaveAlone : never)> {
    readonly action: Action;
    /** Slow preparation before the lock. It must not change the node or the cluster. */
    readonly prepare?: (session: Session, decided: Decided<P>) => Promise<void>;
    /** Default: the node and its machine. */
    readonly lockScope?: (situation: Situation, session: Session) => LockScope;
    /** Checks under the lock that must pass before dead nodes are removed for this task. */
    readonly beforeRemovingDead?: (decided: Decided<P>, locked: LockedSession) => Promise<void>;
    readonly apply: (decided: Decided<P>, locked: LockedSession) => Promise<T>;
    readonly abandon?: Abandon<T> | undefined;
}
