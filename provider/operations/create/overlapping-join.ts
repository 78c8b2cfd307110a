/**
 * Controllers join one at a time, under the cluster lock. To save time, a controller can release ("yield") the lock
 * while it waits for its processes and its Kubernetes Node, if any (safety.md 14). If c2 and c3 both join:
 * 1. c2 takes the lock, becomes an etcd voter, and yields the lock.
 * 2. c3 takes the lock and joins etcd. Meanwhile, c2 runs these checks.
 * 3. c2 takes the lock again and completes its join.
 */
import { NO_LOCK } from "../../lock/no-lock";
import { waitForJoiningController } from "../../pipelines/restart";
import type { HostOperation } from "../../stages/operation";
import { InitFailure } from "../../state/outputs";
import { reconcile } from "../reconcile/loop";
import { newNode, type ManagedNode, withSession } from "../reconcile/session";
import { blockFurtherJoins, type JoinResult, type JoinOptions, joinTask } from "./join";

/**
 * Joins a node, and yields the lock midway if another controller is waiting to join. The type `ManagedNode` is the provider's
 * working state for one resource, not a Kubernetes Node.
 */
export async function joinWithOverlap(node: ManagedNode, options: JoinOptions): Promise<JoinResult> {
    const { run, inputs } = node;
    // The join calls `shouldReleaseLockEarly` once the node is a voter with a ready API server. That call sets both
    // fields.
    const lockState: { voterOperation?: HostOperation; hasYieldedLock?: boolean } = {};
    const shouldReleaseLockEarly = (operation: HostOperation): boolean => {
        lockState.voterOperation = operation;
        lockState.hasYieldedLock = run.inFlight.mayYieldLock(inputs);
        // If the run is killed, nothing else in the cluster shows that this member is an unfinished join.
        if (lockState.hasYieldedLock) operation.heldLock.keepRecord();
        return lockState.hasYieldedLock;
    };
    // An InitFailure is already wrapped: it carries the partial state that Pulumi must store.
    const wrapError = (operation: HostOperation, error: unknown): unknown =>
        error instanceof InitFailure ? error : options.wrapError(operation, error);
    // `reconcile` runs the join under the lock. It returns when the join is complete or has yielded the lock.
    const firstResult = await reconcile(node, joinTask(run, { ...options, wrapError, shouldReleaseLockEarly }));
    const { voterOperation, hasYieldedLock } = lockState;
    if (voterOperation === undefined || hasYieldedLock !== true) return firstResult;

    // `isStarting` keeps other controllers from yielding the lock while this controller runs its checks.
    // `isUnderway` records that this run has already changed the node.
    const resumedNode: ManagedNode = {
        ...newNode(run, inputs, firstResult.outputs),
        isStarting: true,
        isUnderway: true,
    };
    const completeJoin = async (): Promise<JoinResult> => {
        await withSession(resumedNode, ({ cluster }) =>
            waitForJoiningController({ ...voterOperation, cluster, heldLock: NO_LOCK }),
        );
        resumedNode.isStarting = false;
        const { isForDeadNode } = voterOperation;
        return reconcile(resumedNode, joinTask(run, { ...options, wrapError, isForDeadNode, hasYieldedLock: true }));
    };
    return run.inFlight.track(resumedNode, "add", () =>
        completeJoin().catch((error: unknown) => {
            blockFurtherJoins(run, voterOperation);
            throw wrapError(voterOperation, error);
        }),
    );
}
