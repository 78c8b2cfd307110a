/**
 * The loop that every operation runs. One "round" is: connect, gather facts, plan, lock, gather and plan again, apply.
 * Each round accesses the cluster through one existing controller, the "helper".
 */
import { requireEngine } from "../../basics/engine";
import type { Log } from "../../basics/log";
import type { SkipDeletePlan } from "../../decide/plans/plan";
import { isRefusal, type Refusal, toRefusedError } from "../../decide/plans/refusal";
import { needsOlderHelper } from "../../decide/plans/upgrade-by-join";
import { hasHelperBeenUpgraded } from "../../decide/state/controller-versions";
import { isOtherMachine } from "../../decide/state/identity";
import type { Facts, Plan } from "../../decide/tasks/facts";
import { isLastController } from "../../decide/tasks/remove";
import { NO_LOCK } from "../../lock/no-lock";
import { type Action, startIdleCheck, waitForOtherOperations } from "../../run/in-flight";
import { connectOrRequestRetry } from "./connect";
import { gatherFacts, type LockFacts } from "./facts";
import { runCancellable, throwIfStopped } from "./cancellation";
import { isControlPlaneLocked, mayRecheckUnderLock, readProgressFromLease, withNodeLock } from "./locks";
import { deadNodeOf, deadNodeRemovalTask } from "./remove-dead";
import { type RoundOutcome, RetryTracker, toRetryOrThrow } from "./retry-policy";
import type { DeadNode, Node, SessionPurpose, Session } from "./session";
import { type PersistentState, type StablePlan, planUntilStable } from "./plan-until-stable";
import { logOf } from "./target";
import type { AbandonClusterHandler, Round, Task } from "./task";

/** Runs a task that changes a node: an add, an update or a removal. */
export function reconcile<P extends Plan, T>(node: Node, task: Task<P, T>): Promise<T> {
    return runCancellable(node, () =>
        runRounds(node, "change", (session) => runChangeRound(session, task), task.abandon),
    );
}

/** Inspects a node and changes nothing. */
export function observe<T>(node: Node, inspect: (session: Session) => Promise<T>): Promise<T> {
    return runRounds(node, "read", async (session) => ({ done: await inspect(session) }));
}

/** Runs rounds until one is done or refused. No lock or connection is held between rounds. */
export async function runRounds<T>(
    node: Node,
    purpose: SessionPurpose,
    round: (session: Session) => Promise<RoundOutcome<T>>,
    abandon?: AbandonClusterHandler<T>,
): Promise<T> {
    const retries = new RetryTracker(purpose, logOf(node.inputs));
    for (;;) {
        await requireEngine("looking for the cluster");
        if (purpose === "change") throwIfStopped(node, node.progress.begun);
        const session = await connectOrRequestRetry(node, purpose, retries.ownAddresses, abandon);
        const outcome = "cluster" in session ? await runRound(session, round) : session;
        if ("done" in outcome) return outcome.done;
        if ("refused" in outcome)
            throw toRefusedError(
                { ...outcome.refused, begun: outcome.refused.begun === true || node.progress.begun },
                node.inputs.host,
            );
        if ("retryReason" in outcome) await retries.wait(outcome);
        else for (const deadNode of outcome.removeFirst) await removeBlockingDeadNode(node, deadNode);
    }
}

async function runRound<T>(
    session: Session,
    round: (session: Session) => Promise<RoundOutcome<T>>,
): Promise<RoundOutcome<T>> {
    const { node } = session;
    try {
        return await round(session);
    } catch (error) {
        return toRetryOrThrow(error, node.progress, session.isHelperRemoved());
    } finally {
        node.helper = undefined;
        node.mayRebuild = false;
        session.close();
    }
}

async function runChangeRound<P extends Plan, T>(session: Session, task: Task<P, T>): Promise<RoundOutcome<T>> {
    const { node, run, log, cluster } = session;
    const helper = { host: cluster.helper.address, clusterId: cluster.helperFacts.clusterId };
    // A worker may keep using its helper as its API server. So it avoids a controller that is being removed, and
    // records its helper so that controller removals wait for it.
    if (mayJoin(task) && node.inputs.role === "worker") {
        if (run.inFlight.isLeaving(helper.host))
            return {
                retryReason: "helper-removed",
                beforeRetry: () => run.inFlight.waitForHelperRemoval(helper.host, log),
            };
        node.helper = helper;
    }
    const operationsAhead = (): string[] =>
        run.inFlight.listBlockingOperations(node, task.action, isLastController(session));
    // An operation that ends while the facts are gathered can make them stale. So `hasNoOperationsAhead()` is true only
    // if `operationsAhead()` is empty both now and at the time of the call.
    const hasNoOperationsAhead = startIdleCheck(operationsAhead);
    const record = await readProgressFromLease(session);
    const wasLocked = await isControlPlaneLocked(session);

    const preliminary = await gatherAndPlan(session, task, { record });
    const { facts, plan } = preliminary;
    if (mayJoin(task) && avoidNewerHelper(node, facts)) return { retryReason: "helper-newer" };
    if (isSkipDeletePlan(plan)) return skipDelete(plan, log);
    const earlyResult = isRefusal(plan) ? undefined : task.resultWithoutLock?.({ session, facts, plan, held: NO_LOCK });
    if (earlyResult !== undefined) return { done: earlyResult };
    if (!hasNoOperationsAhead() && (!isRefusal(plan) || plan.mayResolveInRun === true))
        return { retryReason: "others-first", beforeRetry: () => waitForOtherOperations(operationsAhead, log) };
    if (!isRefusal(plan)) await task.prepare?.({ session, facts, plan, held: NO_LOCK });
    else if (!(await mayRecheckUnderLock(session, plan, wasLocked))) return { refused: plan };

    const locksMachine = task.locksMachine?.(facts) ?? !(facts.host && isOtherMachine(facts.host, facts.state));
    const machineId = locksMachine ? facts.host?.machineId : undefined;
    return withNodeLock<T>(session, facts.nodeName, machineId, async (held) => {
        const { facts, plan } = await gatherAndPlan(session, task, { held }, preliminary.persistentState);
        if (mayJoin(task) && avoidNewerHelper(node, facts)) return { retryReason: "helper-newer" };
        if (isSkipDeletePlan(plan)) return skipDelete<T>(plan, log);
        if (isRefusal(plan)) {
            if (plan.mayResolveInRun !== true || hasNoOperationsAhead()) return { refused: plan };
            return { retryReason: "others-changed", error: toRefusedError(plan, node.inputs.host) };
        }
        throwIfStopped(node, node.progress.begun);
        const { removeFirst: deadNodes = [] } = plan;
        if (deadNodes.length === 0) return { done: await task.apply({ session, facts, plan, held }) };
        await task.beforeRemovingDead?.({ session, facts, plan, held });
        return { removeFirst: deadNodes.map((identity) => deadNodeOf(run, facts, identity)) };
    });
}

/** Removes a dead node that blocks this operation. The removal takes its own lock, and is attempted once per host. */
async function removeBlockingDeadNode(node: Node, deadNode: DeadNode): Promise<void> {
    const { host } = deadNode.inputs;
    logOf(node.inputs).line(`${host} appears to be dead and must leave first`, "quiet");
    await node.run.inFlight.track(deadNode, "remove", () => reconcile(deadNode, deadNodeRemovalTask(deadNode)));
    // Let Pulumi's later delete of the dead node's resource succeed although its host is unreachable.
    node.run.permissions.grant(deadNode.state.clusterId ?? "", deadNode.state.peerAddress ?? host);
    node.attemptedRemovals.push(host);
}

async function gatherAndPlan<P extends Plan, T>(
    session: Session,
    task: Task<P, T>,
    lock: LockFacts,
    persistentState?: PersistentState,
): Promise<StablePlan<P | Refusal | SkipDeletePlan>> {
    const gather = (): Promise<Facts> => gatherFacts(session, task.action, lock);
    const result = await planUntilStable<P | Refusal | SkipDeletePlan>(session, gather, task.plan, persistentState);
    task.onPlanned?.(result.facts, result.plan);
    return result;
}

/** Plans again in the middle of `apply`. The node has been changed by then, so any obstacle fails the operation. */
export async function replan<P extends Plan, T>(task: Task<P, T>, round: Round): Promise<Round<P>> {
    const { facts, plan } = await gatherAndPlan(round.session, task, { held: round.held });
    if (isRefusal(plan)) throw toRefusedError({ ...plan, begun: true }, facts.inputs.host);
    return { ...round, facts, plan: plan as P };
}

function mayJoin({ action }: { readonly action: Action }): boolean {
    return action === "add" || action === "update";
}

/**
 * True if the round should restart with another helper, because this helper's k0s is too new for the join or was
 * upgraded after the session opened. Each controller is avoided only once.
 */
function avoidNewerHelper({ inputs, avoidedHelpers }: Node, { cluster }: Facts): boolean {
    const isUnsuitable = needsOlderHelper(inputs, cluster) || hasHelperBeenUpgraded(cluster);
    if (!isUnsuitable || avoidedHelpers.includes(cluster.helper.address)) return false;
    avoidedHelpers.push(cluster.helper.address);
    return true;
}

function isSkipDeletePlan(plan: Plan): plan is SkipDeletePlan {
    return plan.kind === "leave-alone";
}

function skipDelete<T>({ why }: SkipDeletePlan, log: Log): RoundOutcome<T> {
    log.line(why, "quiet");
    return { done: undefined as T };
}
