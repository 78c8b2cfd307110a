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
import type { RetryRequest } from "./retry-policy";
import type { Session } from "./session";

/** The connections, facts, plan and locks of the current round. */
export interface ReconcileRound<P = unknown> {
    readonly session: Session;
    readonly facts: Facts;
    readonly plan: P;
    /** The lock that the round holds, or `NO_LOCK` before the lock is taken. */
    readonly held: HeldLock;
    /** If true, a worker without a pool is limited by `DEFAULT_POOL`. */
    readonly usesDefaultPool?: boolean;
    /** The node already holds a slot of its pool's `maxUnavailable`, and must not take a second. */
    readonly hasSlot?: true;
    /** Nodes that this run removes. They do not count towards `maxUnavailable`. */
    readonly departingNodeNames?: readonly string[];
}

/**
 * A task normally needs a running cluster. If the only controller cannot safely be started, for example because its
 * etcd data is lost, the user could therefore never delete that controller.
 *
 * The user can give up ("abandon") such a cluster by setting both `onLastController: "reset"` and `onUnreachable:
 * "remove-from-cluster"`. This handler then runs instead of `plan` and `apply`, and returns the task's result. A
 * delete's handler resets the host, which destroys the cluster. An update's handler at most saves the new inputs.
 * `refusal` is the error that explains why k0s was not started.
 */
export type AbandonClusterHandler<T> = (refusal: MkeError) => T | Promise<T>;

/** The callbacks of an add, update or removal. `P` is the type of its plan, and `T` the type of its result. */
export interface Task<P extends Plan, T> {
    readonly action: Action;
    /** The task never joins its node, so the helper's k0s may be newer than the node's. */
    readonly acceptsNewerHelper?: boolean;
    /** Called at the start of each round. May request a retry whose `beforeRetry` runs another node's task first. */
    readonly runsFirst?: (session: Session, action: Action) => Promise<RetryRequest | undefined>;
    /**
     * Decides what to do, or returns a `Refusal` with the reason not to proceed. Must have no side effects, because it
     * is called both before and after the lock is taken (safety.md 7).
     *
     * A delete returns a `SkipDeletePlan` if a new resource has just taken over the same node, so that the node must
     * stay. The loop then skips `apply` and returns undefined, which is why `T` must include undefined.
     */
    readonly plan: (facts: Facts) => P | Refusal | (undefined extends T ? SkipDeletePlan : never);
    /** Called after planning, to share findings with the other operations of the Pulumi run. */
    readonly onPlanned?: (facts: Facts, plan: P | Refusal | SkipDeletePlan) => void;
    /** Called before a refusal fails the task. May request a retry whose `beforeRetry` removes the cause. */
    readonly resolveRefusal?: (refusal: Refusal) => RetryRequest | undefined;
    /** Called after the first plan. If it returns a value, the task ends with that value and takes no lock. */
    readonly resultWithoutLock?: (round: ReconcileRound<P>) => T | undefined;
    /** Slow preparation before the lock. It must not change the node or the cluster. */
    readonly prepare?: (round: ReconcileRound<P>) => Promise<void>;
    /**
     * Whether to also lock the host's machine ID. That lock keeps two resources from changing the same machine at once,
     * even if they use different Node names. Default: true, unless the node's address now leads to a different machine
     * than the Pulumi state records.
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
