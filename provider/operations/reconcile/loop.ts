/**
 * The loop that every operation runs. One "round" is: connect, gather facts, plan, lock, gather and plan again, apply.
 * Each round accesses the cluster through one existing controller, the "helper".
 */
import { requireEngine } from "../../basics/engine";
import type { Log } from "../../basics/log";
import type { SkipDeletePlan } from "../../decide/plans/plan";
import { isRefusal, type Refusal, refusedBy } from "../../decide/plans/refusal";
import { needsOlderHelper } from "../../decide/plans/upgrade-by-join";
import { hasHelperBeenUpgraded } from "../../decide/state/controller-versions";
import { isOtherMachine } from "../../decide/state/identity";
import type { Facts, Plan } from "../../decide/tasks/facts";
import { isLastController } from "../../decide/tasks/remove";
import { NO_LOCK } from "../../lock/no-lock";
import { type Action, idleThenAndNow, waitForOtherOperations } from "../../run/in-flight";
import { connect } from "./connect";
import { gatherFacts, type LockFacts } from "./facts";
import { cancellable, throwIfStopped } from "./go-ahead";
import { isChanging, mayRecheckUnderLock, recordInLock, underLock } from "./locks";
import { deadNodeOf, removalOfDead } from "./remove-dead";
import { type RoundOutcome, Retries, retryAfter } from "./retry-policy";
import type { DeadNode, Node, Purpose, Session } from "./session";
import { type PersistentState, type Settled, settled } from "./settled";
import { logOf } from "./target";
import type { Abandon, Round, Task } from "./task";

/** Runs a task that changes a node: an add, an update or a removal. */
export function reconcile<P extends Plan, T>(node: Node, task: Task<P, T>): Promise<T> {
    return cancellable(node, () => repeat(node, "change", (session) => changeRound(session, task), task.abandon));
}

/** Inspects a node and changes nothing. */
export function observe<T>(node: Node, inspect: (session: Session) => Promise<T>): Promise<T> {
    return repeat(node, "read", async (session) => ({ done: await inspect(session) }));
}

/** Runs rounds until one is done or refused. No lock or connection is held between rounds. */
export async function repeat<T>(
    node: Node,
    purpose: Purpose,
    round: (session: Session) => Promise<RoundOutcome<T>>,
    abandon?: Abandon<T>,
): Promise<T> {
    const retries = new Retries(purpose, logOf(node.inputs));
    for (;;) {
        await requireEngine("looking for the cluster");
        if (purpose === "change") throwIfStopped(node, node.progress.begun);
        const session = await connect(node, purpose, retries.ownAddresses, abandon);
        const end = "cluster" in session ? await runRound(session, round) : session;
        if ("done" in end) return end.done;
        if ("refused" in end)
            throw refusedBy(
                { ...end.refused, begun: end.refused.begun === true || node.progress.begun },
                node.inputs.host,
            );
        if ("retryReason" in end) await retries.wait(end);
        else for (const dead of end.removeFirst) await removeFirst(node, dead);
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
        return retryAfter(error, node.progress, session.isHelperRemoved());
    } finally {
        node.helper = undefined;
        node.mayRebuild = false;
        session.close();
    }
}

async function changeRound<P extends Plan, T>(session: Session, task: Task<P, T>): Promise<RoundOutcome<T>> {
    const { node, run, log, cluster } = session;
    const helper = { host: cluster.helper.address, clusterId: cluster.helperFacts.clusterId };
    // A worker may keep using its helper as its API server. So it avoids a controller that is being removed, and
    // records its helper so that controller removals wait for it.
    if (mayJoin(task) && node.inputs.role === "worker") {
        if (run.inFlight.isLeaving(helper.host))
            return { retryReason: "helper-removed", first: () => run.inFlight.untilLeft(helper.host, log) };
        node.helper = helper;
    }
    const ahead = (): string[] => run.inFlight.ahead(node, task.action, isLastController(session));
    // `isQuiet()` is true only if no operation that must finish first is running at this point, and none is running
    // when it is called.
    const isQuiet = idleThenAndNow(ahead);
    const record = await recordInLock(session);
    const wasChanging = await isChanging(session);

    const first = await gatherAndPlan(session, task, { record });
    const { facts, plan } = first;
    if (mayJoin(task) && avoidNewerHelper(node, facts)) return { retryReason: "helper-newer" };
    if (isSkipDeletePlan(plan)) return skipDelete(plan, log);
    const early = isRefusal(plan) ? undefined : task.resultWithoutLock?.({ session, facts, plan, held: NO_LOCK });
    if (early !== undefined) return { done: early };
    if (!isQuiet() && (!isRefusal(plan) || plan.mayResolveInRun === true))
        return { retryReason: "others-first", first: () => waitForOtherOperations(ahead, log) };
    if (!isRefusal(plan)) await task.prepare?.({ session, facts, plan, held: NO_LOCK });
    else if (!(await mayRecheckUnderLock(session, plan, wasChanging))) return { refused: plan };

    const locksMachine = task.locksMachine?.(facts) ?? !(facts.host && isOtherMachine(facts.host, facts.state));
    const machineId = locksMachine ? facts.host?.machineId : undefined;
    return underLock<T>(session, facts.nodeName, machineId, async (held) => {
        const { facts, plan } = await gatherAndPlan(session, task, { held }, first.persistentState);
        if (mayJoin(task) && avoidNewerHelper(node, facts)) return { retryReason: "helper-newer" };
        if (isSkipDeletePlan(plan)) return skipDelete<T>(plan, log);
        if (isRefusal(plan)) {
            if (plan.mayResolveInRun !== true || isQuiet()) return { refused: plan };
            return { retryReason: "others-changed", error: refusedBy(plan, node.inputs.host) };
        }
        throwIfStopped(node, node.progress.begun);
        const { removeFirst: dead = [] } = plan;
        if (dead.length === 0) return { done: await task.apply({ session, facts, plan, held }) };
        await task.beforeRemovingDead?.({ session, facts, plan, held });
        return { removeFirst: dead.map((identity) => deadNodeOf(run, facts, identity)) };
    });
}

/** Removes a dead node that blocks this operation. The removal takes its own lock, and is attempted once per host. */
async function removeFirst(node: Node, dead: DeadNode): Promise<void> {
    const { host } = dead.inputs;
    logOf(node.inputs).line(`${host} appears to be dead and must leave first`, "quiet");
    await node.run.inFlight.track(dead, "remove", () => reconcile(dead, removalOfDead(dead)));
    node.run.permissions.grant(dead.state.clusterId ?? "", dead.state.peerAddress ?? host);
    node.removedFirst.push(host);
}

async function gatherAndPlan<P extends Plan, T>(
    session: Session,
    task: Task<P, T>,
    lock: LockFacts,
    persistentState?: PersistentState,
): Promise<Settled<P | Refusal | SkipDeletePlan>> {
    const gather = (): Promise<Facts> => gatherFacts(session, task.action, lock);
    const planned = await settled<P | Refusal | SkipDeletePlan>(session, gather, task.plan, persistentState);
    task.onPlanned?.(planned.facts, planned.plan);
    return planned;
}

/** Plans again in the middle of `apply`. The node has been changed by then, so any obstacle fails the operation. */
export async function replan<P extends Plan, T>(task: Task<P, T>, round: Round): Promise<Round<P>> {
    const { facts, plan } = await gatherAndPlan(round.session, task, { held: round.held });
    if (isRefusal(plan)) throw refusedBy({ ...plan, begun: true }, facts.inputs.host);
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
    const isUnfit = needsOlderHelper(inputs, cluster) || hasHelperBeenUpgraded(cluster);
    if (!isUnfit || avoidedHelpers.includes(cluster.helper.address)) return false;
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
