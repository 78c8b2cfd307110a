/**
 * Adding, updating and removing a node all run the same reconcile loop (loop.ts). One pass, or "round", connects, reads
 * the state of the host and the cluster (the "facts"), and makes a plan. The round then takes a lock, reads and plans
 * again, and applies the plan. A `Task` supplies the parts that differ between operations.
 */
import type { MkeError } from "../../basics/errors";
import type { SkipDeletePlan } from "../../decide/plans/plan";
import type { Refusal } from "../../decide/plans/refusal";
import type { Facts, Plan } from "../../decide/tasks/facts";
import type { HeldLock } from "../../lock";
import type { Action } from "../../run/in-flight";
import type { Session } from "./session";

/** The connections, facts and plan of the current round. */
export interface ReconcileRound<P = unknown> {
    readonly session: Session;
    readonly facts: Facts;
    readonly plan: P;
    /** The lock that the round holds, or `NO_LOCK` before the lock is taken. */
    readonly held: HeldLock;
}

/**
 * Produces a task's result without a cluster connection. Called if the node is the only controller, its k0s cannot
 * start, and it has both `onLastController: "reset"` and `onUnreachable: "remove-from-cluster"`. A delete then resets
 * the host, which destroys the cluster. An update at most saves its new inputs. `refusal` says why k0s cannot start.
 */
export type AbandonClusterHandler<T> = (refusal: MkeError) => T | Promise<T>;

/** The callbacks of an add, update or removal. `P` is the type of its plan, and `T` the type of its result. */
export interface Task<P extends Plan, T> {
    readonly action: Action;
    /**
     * Decides what to do, or returns a `Refusal` with the reason not to proceed. Must have no side effects, because it
     * is called both before and after the lock is taken (safety.md 7).
     *
     * A `SkipDeletePlan` ends the task without a change or a result, so it is allowed only if `T` includes undefined.
     */
    readonly plan: (facts: Facts) => P | Refusal | (undefined extends T ? SkipDeletePlan : never);
    /** Called after planning, to share findings with the other operations of the Pulumi run. */
    readonly onPlanned?: (facts: Facts, plan: P | Refusal | SkipDeletePlan) => void;
    /** Called after the first plan. If it returns a value, the task ends with that value and takes no lock. */
    readonly resultWithoutLock?: (round: ReconcileRound<P>) => T | undefined;
    /** Slow preparation before the lock. It must not change the node or the cluster. */
    readonly prepare?: (round: ReconcileRound<P>) => Promise<void>;
    /**
     * Whether to take a lock on the host's machine ID in addition to the node's lock. Default: true, unless the machine
     * at the node's address is no longer the machine in the Pulumi state.
     */
    readonly locksMachine?: (facts: Facts) => boolean;
    /**
     * A plan may require removing dead nodes first, for example a dead etcd member that blocks a join. This callback
     * runs under the lock before those removals, and can throw to prevent them.
     */
    readonly beforeRemovingDead?: (round: ReconcileRound<P>) => Promise<void>;
    /** Carries out the plan that was made under the lock. */
    readonly apply: (round: ReconcileRound<P>) => Promise<T>;
    readonly abandon?: AbandonClusterHandler<T> | undefined;
}
