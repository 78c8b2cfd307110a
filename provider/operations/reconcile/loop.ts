/** The loop that every operation runs: connect, gather facts, plan, lock, gather and plan again, apply. */
import { requireEngine } from "../../basics/engine";
import type { LeaveAlone } from "../../decide/plans/plan";
import { isRefusal, type Refusal } from "../../decide/plans/refusal";
import { needsOlderHelper } from "../../decide/plans/upgrade-by-join";
import { hasHelperBeenUpgraded } from "../../decide/state/controller-versions";
import { quietSince, untilEnded } from "../../run/in-flight";
import { isLastController } from "../decide";
import { look, type OwnHelper, type Situation } from "../look";
import { refusedBy } from "../refused";
import { deadNodeOf, removalOfDead } from "../remove-dead";
import { type End, Retries, retryAfter } from "../retry-policy";
import { type DeadNode, logOf, type Node, type Purpose, type Session } from "../session";
import { type Decided, settled } from "../settled";
import {
    interruptedBefore,
    isChanging,
    leftToLock,
    type LockedSession,
    nodeAndMachine,
    underLock,
} from "../under-lock";
import { connect } from "./connect";
import type { Abandon, Plan, Planner, Seen, Task } from "./task";

type Round<T> = (session: Session) => Promise<End<T>>;

/** Changes a node. */
export function reconcile<P extends Plan, T>(node: Node, task: Task<P, T>): Promise<T> {
    return repeat(node, "change", (session) => changeRound(node, task, session), task.abandon);
}

/** Inspects a node and changes nothing. */
export function observe<T>(node: Node, round: Round<T>): Promise<T> {
    return repeat(node, "read", round);
}

/** Runs rounds until one is done or refused. No lock or connection is held between rounds. */
export async function repeat<T>(node: Node, purpose: Purpose, round: Round<T>, abandon?: Abandon<T>): Promise<T> {
    const retries = new Retries(purpose, logOf(node.inputs));
    for (;;) {
        await requireEngine("looking for the cluster");
        const session = await connect(node, purpose, retries.ownAddresses, abandon);
        const end = "cluster" in session ? await runRound(node, session, round) : session;
        if ("done" in end) return end.done;
        if ("refused" in end)
            throw refusedBy(
                { ...end.refused, begun: end.refused.begun === true || node.progress.begun },
                node.inputs.host,
            );
        if ("again" in end) await retries.wait(end);
        else for (const dead of end.removeFirst) await removeFirst(node, dead);
    }
}

async function runRound<T>(node: Node, session: Session, round: Round<T>): Promise<End<T>> {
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

async function changeRound<P extends Plan, T>(node: Node, task: Task<P, T>, session: Session): Promise<End<T>> {
    const { cluster, log, run } = session;
    const helper = { host: cluster.helper.address, clusterId: cluster.helperFacts.clusterId };
    const mayJoin = task.action === "add" || task.action === "update";
    // A worker may depend on its helper afterwards, so it avoids one that is leaving, and other removals wait for it.
    if (mayJoin && node.inputs.role === "worker") {
        if (run.inFlight.isLeaving(helper.host))
            return { again: "helper-removed", first: () => run.inFlight.untilLeft(helper.host, log) };
        node.helper = helper;
    }
    const ahead = (): string[] => run.inFlight.ahead(node, task.action, isLastController(session));
    const isQuiet = quietSince(ahead);
    const record = await interruptedBefore(session, node.state.nodeName);
    const wasChanging = await isChanging(session);

    const first = await gatherAndPlan(session, task, { record, held: undefined });
    if ("again" in first) return first;
    const { plan, situation } = first;
    if (mayJoin && avoidNewerHelper(node, situation)) return { again: "helper-newer" };
    if (isLeaveAlone(plan)) return leaveAlone(plan, session);
    if (!isQuiet() && (!isRefusal(plan) || plan.passesWithOthers === true))
        return { again: "others-first", first: () => untilEnded(ahead, log) };
    if (!isRefusal(plan)) await task.prepare?.(session, { situation, plan });
    else if (!(await leftToLock(session, plan, wasChanging))) return { refused: plan };

    const scope = task.lockScope?.(situation, session) ?? nodeAndMachine(situation, node.state);
    return underLock(session, scope, async (held): Promise<End<T>> => {
        const second = await gatherAndPlan(session, task, { record: held.found, held }, first.outlasted);
        if ("again" in second) return second;
        if (mayJoin && avoidNewerHelper(node, second.situation)) return { again: "helper-newer" };
        if (isLeaveAlone(second.plan)) return leaveAlone(second.plan, session);
        if (isRefusal(second.plan)) {
            if (second.plan.passesWithOthers !== true || isQuiet()) return { refused: second.plan };
            return { again: "others-changed", error: refusedBy(second.plan, node.inputs.host) };
        }
        const decided = { situation: second.situation, plan: second.plan };
        const { removeFirst: dead = [] } = decided.plan;
        if (dead.length === 0) return { done: await task.apply(decided, { session, held }) };
        await task.beforeRemovingDead?.(decided, { session, held });
        return { removeFirst: dead.map((one) => deadNodeOf(session, decided.situation, one)) };
    });
}

/** The removal is an operation of its own, with its own lock. It is attempted once per host. */
async function removeFirst(node: Node, dead: DeadNode): Promise<void> {
    const { host } = dead.inputs;
    logOf(node.inputs).line(`${host} appears to be dead and must leave first`, "quiet");
    await node.run.inFlight.track(dead, "remove", () => reconcile(dead, removalOfDead(dead)));
    node.run.permissions.grant(dead.state.clusterId ?? "", dead.state.peerAddress ?? host);
    node.removedFirst = [...(node.removedFirst ?? []), host];
}

async function gatherAndPlan<P extends Plan>(
    session: Session,
    planner: Planner<P>,
    { record, held }: Omit<Seen, "situation">,
    outlasted?: Decided<P>["outlasted"],
): Promise<Decided<P> | OwnHelper> {
    const decided = await settled(
        session,
        () => look(session, planner.remembered, held?.lease),
        (situation) => planner.plan(session, { situation, record, held }),
        outlasted,
    );
    if (!("again" in decided)) planner.onPlanned?.(decided);
    return decided;
}

/** Plans again in the middle of `apply`. The node has been changed by then, so any obstacle fails the operation. */
export async function replan<P extends Plan>(
    planner: Planner<P | Refusal>,
    { session, held }: LockedSession,
): Promise<Decided<P>> {
    const decided = await gatherAndPlan(session, planner, { record: held.found, held });
    if ("again" in decided) throw decided.error;
    const { plan, situation } = decided;
    if (isRefusal(plan)) throw refusedBy({ ...plan, begun: true }, session.inputs.host);
    return { situation, plan };
}

/** Returns true once for each helper that is too new for this join, or that was upgraded after the session had opened. */
function avoidNewerHelper(node: Node, { cluster }: Situation): boolean {
    const { address } = cluster.helper;
    const { avoidedHelpers = [] } = node;
    const isUnfit = needsOlderHelper(node.inputs, cluster) || hasHelperBeenUpgraded(cluster);
    if (!isUnfit || avoidedHelpers.includes(address)) return false;
    node.avoidedHelpers = [...avoidedHelpers, address];
    return true;
}

function isLeaveAlone(plan: Plan): plan is LeaveAlone {
    return plan.kind === "leave-alone";
}

function leaveAlone<T>({ why }: LeaveAlone, { log }: Session): End<T> {
    log.line(why, "quiet");
    return { done: undefined as T };
}
