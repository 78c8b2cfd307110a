/**
 * The retry loop that every operation on a node runs. Pulumi runs operations in parallel, and other stacks may change
 * the same cluster, so a plan can become outdated before it is applied. An operation therefore works in attempts,
 * called "rounds". A round that changes a node has these steps:
 *
 * 1. Open a `Session`: connect to the node's host, and to the cluster through an existing controller, the "helper".
 * 2. Gather facts about the host and the cluster, and make a preliminary plan. Most refusals thus need no lock.
 * 3. Take the lock, a Kubernetes Lease.
 * 4. Gather facts and plan again. Apply only this second plan (safety.md 7).
 *
 * A `Task` supplies the callbacks that plan and apply. `ManagedNode` is not the Kubernetes object: it holds the resource's
 * inputs, its state and the operation's progress across rounds. `run.inFlight` tracks the operations that are running
 * in this Pulumi process.
 */
import { requireEngine } from "../../basics/engine";
import type { Log } from "../../basics/log";
import { inRetryScope } from "../../basics/retry-scope";
import { assumeRecovery } from "../../decide/health/recovering-members";
import type { SkipDeletePlan } from "../../decide/plans/plan-types";
import { isRefusal, type Refusal, toRefusedError } from "../../decide/plans/refusal";
import { isOtherMachine } from "../../decide/identity/identity";
import type { Facts, Plan } from "../../decide/tasks/facts";
import { isLastController } from "../../decide/tasks/remove";
import type { HeldLock } from "../../lock";
import { NO_LOCK } from "../../lock/no-lock";
import { type Action, startIdleCheck, waitForOtherOperations } from "../../run/in-flight";
import { awaitRebuilds, awaitRebuildsBeforeTurn } from "./await-rebuilds";
import { awaitBootingMachine } from "./booting-machine";
import { connectOrRequestRetry } from "./connect";
import { gatherFacts, type ProgressSource } from "./facts";
import { runCancellable, throwIfStopped } from "./cancellation";
import { isControlPlaneLocked, shouldReplanUnderLock, readProgressFromLease, withOperationLock } from "./locks";
import { settleClusterEffects } from "./operation";
import { deadNodeOf, deadNodeRemovalTask } from "./remove-dead";
import { retryScopeOf } from "./retry-scope";
import {
    type RefusedOutcome,
    type RetryRequest,
    type RoundOutcome,
    RetryTracker,
    toRetryOrThrow,
} from "./retry-policy";
import type { DeadNode, ManagedNode, SessionPurpose, Session } from "./session";
import { type PersistentState, type StablePlan, planUntilStable } from "./plan-until-stable";
import { logOf } from "./target";
import type { AbandonClusterHandler, ReconcileRound, Task } from "./task";
import {
    avoidDepartingHelper,
    avoidNewerHelper,
    avoidRejectingHelper,
    avoidUnfinishedHelper,
} from "./unsuitable-helper";
import { announceWipedRemovals } from "./wiped-nodes";
import { isFailure, OUTAGE } from "../../basics/errors";

/** Runs a task that changes a node: an add, an update or a removal. */
export function reconcile<P extends Plan, T>(node: ManagedNode, task: Task<P, T>): Promise<T> {
    const round = async (session: Session): Promise<RoundOutcome<T>> => {
        const outcome = await runChangeRound(session, task);
        return ("refused" in outcome ? task.resolveRefusal?.(outcome.refused) : undefined) ?? outcome;
    };
    return runCancellable(node, () => runRounds(node, "change", round, task.abandon, task.action));
}

/** Inspects a node and changes nothing. */
export function observe<T>(node: ManagedNode, inspect: (session: Session) => Promise<T>): Promise<T> {
    return runRounds(node, "read", async (session) => ({ done: await inspect(session) }));
}

/**
 * Runs rounds until a round returns a result or a refusal. No lock or connection is held between rounds. `abandon` is
 * called instead of `round` if the cluster's only controller cannot start and the program allows giving the cluster up.
 */
export function runRounds<T>(
    node: ManagedNode,
    purpose: SessionPurpose,
    round: (session: Session) => Promise<RoundOutcome<T>>,
    abandon?: AbandonClusterHandler<T>,
    action?: Action,
): Promise<T> {
    const scope = retryScopeOf(node, action);
    return inRetryScope(scope, () => repeatRounds(node, purpose, round, abandon, new RetryTracker(purpose, scope)));
}

async function repeatRounds<T>(
    node: ManagedNode,
    purpose: SessionPurpose,
    round: (session: Session) => Promise<RoundOutcome<T>>,
    abandon: AbandonClusterHandler<T> | undefined,
    retries: RetryTracker,
): Promise<T> {
    for (;;) {
        // Stop if the Pulumi CLI has exited, because no result could be saved in the state.
        await requireEngine("looking for the cluster");
        // Stop after Ctrl-C, for example. An operation that may already have changed something continues.
        if (purpose === "change") throwIfStopped(node, node.progress.hasStartedChanges);
        if (purpose === "change") await awaitBootingMachine(node);
        const sessionOrOutcome = await connectOrRequestRetry(node, purpose, retries.ownAddresses, abandon);
        const isConnected = "cluster" in sessionOrOutcome;
        const outcome = isConnected ? await runRoundAndCloseSession(sessionOrOutcome, round) : sessionOrOutcome;
        if ("done" in outcome) return outcome.done;
        if ("refused" in outcome) {
            // `begun` keeps the error from claiming that nothing has changed.
            const begun = outcome.refused.begun === true || node.progress.hasStartedChanges;
            const error = toRefusedError({ ...outcome.refused, begun }, node.inputs.host);
            if (outcome.isTransient !== true) throw error;
            await retries.wait({ retryReason: "outage", error });
        } else if ("retryReason" in outcome) await retries.wait(outcome);
        else for (const deadNode of outcome.blockingDeadNodes) await removeBlockingDeadNode(node, deadNode);
    }
}

async function runRoundAndCloseSession<T>(
    session: Session,
    round: (session: Session) => Promise<RoundOutcome<T>>,
): Promise<RoundOutcome<T>> {
    const { node } = session;
    try {
        return await round(session);
    } catch (error) {
        // Otherwise a retry could be handed the recent inspection of the same helper.
        if (isFailure(error, OUTAGE)) session.cluster.invalidateCache();
        return avoidRejectingHelper(session, error) ?? toRetryOrThrow(error, node, session.isHelperRemoved());
    } finally {
        // Concurrent operations read these two fields, which are valid for one round only.
        node.helper = undefined;
        node.mayRebuild = false;
        session.close();
    }
}

async function runChangeRound<P extends Plan, T>(session: Session, task: Task<P, T>): Promise<RoundOutcome<T>> {
    const { node, run, log, cluster } = session;
    const earlierTask = await task.runsFirst?.(session, task.action);
    if (earlierTask !== undefined) return earlierTask;
    const helper = { host: cluster.helperController.address, clusterId: cluster.helperControllerFacts.clusterId };
    // If worker w1 joins through helper c1, w1 may keep using c1 as its API server. So w1 must not join through c1
    // while c1 is being removed. Conversely, setting `node.helper` makes a later removal of c1 wait for w1.
    if (mayJoin(task) && node.inputs.role === "worker") {
        if (run.inFlight.isRemovingController(helper.host))
            return {
                retryReason: "helper-removed",
                beforeRetry: () => run.inFlight.waitForHelperRemoval(helper.host, log),
            };
        node.helper = helper;
    }
    // The operations of this run that must finish first. For example, the last controller is removed after all other
    // nodes.
    const listOperationsAhead = (): string[] =>
        run.inFlight.listBlockingOperations(node, task.action, isLastController(session));
    // `startIdleCheck` reads that list here, before the facts are gathered. `hasNoOperationsAhead()` reads it again,
    // and returns true only if it was empty both times. An operation that ended in between may have made the facts
    // stale.
    const hasNoOperationsAhead = startIdleCheck(listOperationsAhead);
    // What an interrupted earlier run was doing to this node, if anything.
    const record = await readProgressFromLease(session);
    const wasControlPlaneLocked = await isControlPlaneLocked(session);

    const preliminary = await gatherAndPlan(session, task, { record });
    const { facts, plan } = preliminary;
    const helperRetry = requestOtherHelper(session, task, facts);
    if (helperRetry !== undefined) return helperRetry;
    if (isSkipDeletePlan(plan)) return skipDelete(plan, log);
    const earlyResult = isRefusal(plan) ? undefined : task.resultWithoutLock?.({ session, facts, plan, held: NO_LOCK });
    if (earlyResult !== undefined) return awaitRebuildsBeforeTurn(session, facts) ?? { done: earlyResult };
    const rebuildRetry = awaitRebuilds(session, task.action, facts);
    if (rebuildRetry !== undefined) return rebuildRetry;
    // Wait for the operations ahead, then start a new round. After a refusal, wait only if those operations may remove
    // its cause (`mayResolveInRun`).
    const isWorthWaiting = !isRefusal(plan) || plan.mayResolveInRun === true;
    if (!hasNoOperationsAhead() && isWorthWaiting)
        return { retryReason: "others-first", beforeRetry: () => waitForOtherOperations(listOperationsAhead, log) };
    if (isRefusal(plan)) {
        // A refusal normally ends the operation here. But etcd can look broken while another operation holds the
        // control plane lock and changes the members. A refusal that may be due to that is rechecked under the lock.
        if (!(await shouldReplanUnderLock(session, plan, wasControlPlaneLocked)))
            return refusedOutcome(task, facts, plan);
    } else {
        await task.prepare?.({ session, facts, plan, held: NO_LOCK });
    }

    // Also lock the machine ID, so that two resources cannot change the same machine at once. By default, skip this if
    // the address now leads to a different machine than the state records.
    const locksMachine = task.locksMachine?.(facts) ?? !(facts.host && isOtherMachine(facts.host, facts.state));
    const machineId = locksMachine ? facts.host?.machineId : undefined;
    return withOperationLock<T>(session, facts.nodeName, machineId, (held) =>
        replanAndApply(session, task, held, preliminary, hasNoOperationsAhead),
    );
}

/** The part of a round that runs under the lock `held`. `preliminary` is the result of planning without the lock. */
async function replanAndApply<P extends Plan, T>(
    session: Session,
    task: Task<P, T>,
    held: HeldLock,
    preliminary: StablePlan<unknown>,
    hasNoOperationsAhead: () => boolean,
): Promise<RoundOutcome<T>> {
    const { node, run, log } = session;
    const occasion = task.action === "remove" ? "locked-to-remove" : "locked";
    await settleClusterEffects({ session, facts: preliminary.facts, held }, occasion);
    const { facts, plan } = await gatherAndPlan(session, task, { held }, preliminary.persistentState);
    const helperRetry = requestOtherHelper(session, task, facts);
    if (helperRetry !== undefined) return helperRetry;
    if (isSkipDeletePlan(plan)) return skipDelete<T>(plan, log);
    if (isRefusal(plan)) {
        if (plan.mayResolveInRun !== true || hasNoOperationsAhead()) return refusedOutcome(task, facts, plan);
        // Concurrent operations of this run may have caused the refusal or may resolve it, so try another round.
        return { retryReason: "others-changed", error: toRefusedError(plan, node.inputs.host) };
    }
    throwIfStopped(node, node.progress.hasStartedChanges);
    // If dead nodes block the plan, release the lock. `runRounds` removes them and then starts a new round.
    const { blockingDeadNodes: deadNodes = [] } = plan;
    if (deadNodes.length === 0) return { done: await task.apply({ session, facts, plan, held }) };
    await task.beforeRemovingDead?.({ session, facts, plan, held });
    announceWipedRemovals(run, facts.cluster, deadNodes);
    return { blockingDeadNodes: deadNodes.map((identity) => deadNodeOf(run, facts, identity)) };
}

function refusedOutcome<P extends Plan, T>(task: Task<P, T>, facts: Facts, refused: Refusal): RefusedOutcome {
    // A refusal with `shouldRecheck` has had its wait.
    const cluster = refused.shouldRecheck ? undefined : assumeRecovery(facts.cluster);
    return { refused, isTransient: cluster !== undefined && !isRefusal(task.plan({ ...facts, cluster })) };
}

/** Removes a dead node that blocks this operation. The removal takes its own lock, and is attempted once per host. */
async function removeBlockingDeadNode(node: ManagedNode, deadNode: DeadNode): Promise<void> {
    const { host } = deadNode.inputs;
    logOf(node.inputs).line(`${host} appears to be dead and must leave first`, "quiet");
    await node.run.inFlight.track(deadNode, "remove", () => reconcile(deadNode, deadNodeRemovalTask(deadNode)));
    // Let Pulumi's later delete of the dead node's resource succeed although its host is unreachable.
    node.run.permissions.grant(deadNode.state.clusterId ?? "", deadNode.state.peerAddress ?? host);
    node.attemptedRemovals.push(host);
}

/**
 * Gathers facts and plans. Repeats both for a limited time while the node's condition looks transient, for example
 * while k0s is starting. `persistentState` is a condition that the previous call already waited for in vain. Passing it
 * avoids a second wait.
 */
async function gatherAndPlan<P extends Plan, T>(
    session: Session,
    task: Task<P, T>,
    progressSource: ProgressSource,
    persistentState?: PersistentState,
): Promise<StablePlan<P | Refusal | SkipDeletePlan>> {
    const gather = (): Promise<Facts> => gatherFacts(session, task.action, progressSource);
    const result = await planUntilStable<P | Refusal | SkipDeletePlan>(session, gather, task.plan, persistentState);
    task.onPlanned?.(result.facts, result.plan);
    return result;
}

/** Plans again in the middle of `apply`. The node has been changed by then, so any obstacle fails the operation. */
export async function replan<P extends Plan, T>(task: Task<P, T>, round: ReconcileRound): Promise<ReconcileRound<P>> {
    const { facts, plan } = await gatherAndPlan(round.session, task, { held: round.held });
    if (isRefusal(plan)) throw toRefusedError({ ...plan, begun: true }, facts.inputs.host);
    return { ...round, facts, plan: plan as P };
}

function mayJoin({ action }: { readonly action: Action }): boolean {
    return action === "add" || action === "update";
}

function requestOtherHelper<P extends Plan, T>(
    session: Session,
    task: Task<P, T>,
    facts: Facts,
): RetryRequest | undefined {
    if (!mayJoin(task)) return undefined;
    const newerHelperRetry = task.acceptsNewerHelper === true ? undefined : avoidNewerHelper(session, facts);
    return newerHelperRetry ?? avoidUnfinishedHelper(session, facts) ?? avoidDepartingHelper(session, facts);
}

/** True if a delete must do nothing, because a resource that this run created has taken the node over. */
function isSkipDeletePlan(plan: Plan): plan is SkipDeletePlan {
    return plan.kind === "leave-alone";
}

function skipDelete<T>({ why }: SkipDeletePlan, log: Log): RoundOutcome<T> {
    log.line(why, "quiet");
    return { done: undefined as T };
}
