import { setTimeout as sleep } from "node:timers/promises";
import { requireEngine } from "../basics/engine";
import { InputError, LockError, MkeError } from "../basics/errors";
import type { Log } from "../basics/log";
import { LoneControllerError } from "../cluster/no-helper";
import { isRefusal, type Refusal } from "../decide/plans/refusal";
import { type HeldLock, whileMoving } from "../lock";
import type { OperationRecord } from "../model/host";
import { kindOf } from "../model/inputs";
import { quietSince, untilEnded } from "../run/beside";
import { resourceName } from "../state/outputs";
import { decideAlone, type LonePlan } from "./lone-controller";
import { look, type OwnHelper, type Remembered, type Situation } from "./look";
import { type Again, type End, untilDone } from "./retry-policy";
import { refusedBy } from "./refused";
import { candidatesFor, logOf, type Node, openSession, type Purpose, type Session } from "./session";
import { type Decided, type Passing, settled } from "./settled";
import {
    interruptedBefore,
    isChanging,
    leftToLock,
    type LockScope,
    nodeAndMachine,
    underLock,
    type LockedSession,
} from "./under-lock";
import { joinVersion } from "../decide/state/controller-versions";

/** Milliseconds between two looks for a controller that joins. */
const JOIN_PAUSE = 5_000;

/** One look, and what the lock tells. */
export interface Seen {
    readonly situation: Situation;
    /** What an interrupted operation left in the lock. */
    readonly record: OperationRecord | undefined;
    /** undefined in the first look. */
    readonly held: HeldLock | undefined;
}

/** The decision that there is nothing to do. */
export interface Nothing<T> {
    readonly kind: "nothing";
    readonly why: string;
    readonly value: T;
    readonly lookAgain: false;
}

/** A look, and what is decided on it. */
export interface Looking<P extends Plan> {
    /** What state knows of the node. */
    readonly remembered: Remembered;
    /** Of the facts alone; asked twice, and the second answer is carried out (safety.md 7). */
    readonly decide: (session: Session, seen: Seen) => P;
}

/** Runs instead of the operation if the only controller cannot start and the program allows giving the cluster up. Default: fail. */
export type Abandon<T> = (refusal: MkeError) => T | Promise<T>;

/** An operation: what it decides on a look, and how it acts on that. */
export interface Work<P extends Plan, T> extends Looking<P | Nothing<T> | Refusal> {
    readonly act: (decided: Decided<P>, locked: LockedSession) => Promise<T | Rest<T>>;
    readonly abandon?: Abandon<T> | undefined;
    /** Slow preparation that needs no lock. It runs after the first decision, and must not change the node or the cluster. */
    readonly prepare?: (session: Session, decided: Decided<P>) => Promise<void>;
    /** What it locks, by the first look; default the node and its machine. */
    readonly locks?: (situation: Situation, session: Session) => LockScope;
    /** Names of the nodes that this run changes first; default none. */
    readonly others?: (session: Session) => readonly string[];
    /** Its node may join through the helper, which is not taken away meanwhile. */
    readonly joins?: true;
    /** True where its Node goes, so that checks of others do not count it. */
    readonly moves?: (plan: P | Refusal) => boolean;
}

/** What is left of an act that needs the lock of another name: it asks for that once its own is given back. */
export class Rest<T> {
    constructor(readonly run: () => Promise<T>) {}
}

type Plan = Passing & { readonly kind: string };

/**
 * Looks and decides, and once more under the lock, where it acts. A round that cannot get there is begun again, as often as the
 * retry policy allows.
 */
export function attempt<P extends Plan, T>(node: Node, work: Work<P, T>): Promise<T> {
    return untilDone(askerOf(node), "change", (itself) =>
        withSession(
            node,
            "change",
            itself,
            (session) => whileListed(session, work, () => twoLooks(node, session, work)),
            work.abandon,
        ),
    );
}

/** One look, which changes nothing. */
export function observe<T>(node: Node, answer: (session: Session) => Promise<End<T>>): Promise<T> {
    return untilDone(askerOf(node), "read", (itself) => withSession(node, "read", itself, answer));
}

/** Connects as for a change, but takes no lock. */
export function withoutLock<T>(
    node: Node,
    action: (session: Session) => Promise<End<T>>,
    abandon?: Abandon<T>,
): Promise<T> {
    return untilDone(askerOf(node), "change", (itself) => withSession(node, "change", itself, action, abandon));
}

function askerOf({ inputs }: Node): { readonly host: string; readonly log: Log } {
    return { host: inputs.host, log: logOf(inputs) };
}

async function withSession<T>(
    node: Node,
    purpose: Purpose,
    itself: readonly string[],
    action: (session: Session) => Promise<End<T>>,
    abandon?: Abandon<T>,
): Promise<End<T>> {
    await requireEngine("looking for the cluster");
    const session = await opened(node, purpose, itself);
    if ("again" in session) return session;
    if ("kind" in session) {
        if (session.kind === "refuse" || abandon === undefined) throw session.error;
        return { done: await abandon(session.error) };
    }
    try {
        return await action(session);
    } catch (error) {
        const isLost = error instanceof MkeError && error.retryable && !(error instanceof LockError);
        if (!isLost || node.progress.begun) throw error;
        return { again: session.isHelperRemoved() ? "helper-removed" : "helper-lost", error };
    } finally {
        session.close();
    }
}

async function opened(
    node: Node,
    purpose: Purpose,
    itself: readonly string[],
): Promise<Session | Again | Exclude<LonePlan, { kind: "start" }>> {
    try {
        return await openSession(node, itself, purpose, { isAhead: purpose === "read" });
    } catch (error) {
        if (!(error instanceof MkeError) || error instanceof InputError) throw error;
        if (purpose === "change" && isHelperJoining(node)) {
            return { again: "helper-joins", error, first: () => sleep(JOIN_PAUSE, undefined) };
        }
        const leaving = helpersLeaving(node);
        if (leaving().length > 0) {
            return { again: "helpers-leaving", error, first: () => untilEnded(leaving, logOf(node.inputs)) };
        }
        const { token } = node.state;
        if (!(error instanceof LoneControllerError) || purpose === "read" || token === undefined) throw error;
        const plan = await decideAlone(node, { ...node.state, token }, error);
        return plan.kind === "start" ? { again: "started-alone", error, first: plan.run } : plan;
    }
}

/** A cluster that grows from one controller: the only other one is neither blank nor a voter for a while. */
function isHelperJoining({ inputs: { host, cluster }, run }: Node): boolean {
    return run.hasBegunToJoin(cluster.controllers.map((one) => one.host).filter((one) => one !== host));
}

/** Of the last two controllers, both of which go, the second may come when the first is just leaving: it is alone after that. */
function helpersLeaving(node: Node): () => string[] {
    const { inputs, state, run } = node;
    const hosts = candidatesFor(node, state.clusterId ?? inputs.cluster.id).map(({ host }) => host);
    return () => run.beside.begunOf(hosts);
}

/** While a worker's add or update runs, no controller of its cluster is removed that was not going already. */
async function whileListed<T>(
    { inputs, run, cluster, log }: Session,
    { joins }: Pick<Work<never, T>, "joins">,
    action: () => Promise<End<T>>,
): Promise<End<T>> {
    if (joins !== true || kindOf(inputs.role) === "controller") return action();
    const through = cluster.helper.address;
    // The worker would depend on what is gone, or going, however that ends.
    if (run.beside.isLeaving(through)) {
        return { again: "helper-removed", first: () => run.beside.untilLeft(through, log) };
    }
    const work = { name: resourceName(inputs), clusterId: cluster.helperFacts.clusterId, through };
    return run.beside.whileWorking(work, action);
}

async function twoLooks<P extends Plan, T>(node: Node, session: Session, work: Work<P, T>): Promise<End<T>> {
    const { cluster, log } = session;
    const others = (): readonly string[] => work.others?.(session) ?? [];
    const isQuiet = quietSince(others);
    const record = await interruptedBefore(session, node.state.nodeName);
    const wasChanging = await isChanging(session);

    const first = await lookAndDecide(session, work, record);
    if ("again" in first) return first;
    const { plan, situation } = first;
    if (work.joins === true && avoidNewerHelper(node, situation)) return { again: "helper-newer" };
    // One that began meanwhile counts as well: the engine starts them in no order.
    if (mayChange(plan) && !isQuiet()) return { again: "others-first", first: () => untilEnded(others, log) };
    if (isNothing(plan)) return { done: nothing(plan, session) };
    if (isRefusal(plan) && !(await leftToLock(session, plan, wasChanging))) return { refused: plan };

    if (!isRefusal(plan)) await work.prepare?.(session, { situation, plan });
    const scope = work.locks?.(situation, session) ?? nodeAndMachine(situation, node.state);
    const act = async (): Promise<End<T>> => {
        const end = await underLock(session, scope, async (held): Promise<End<T | Rest<T>>> => {
            const second = await lookAndDecide(session, work, held.found, { held, outlasted: first.outlasted });
            if ("again" in second) return second;
            if (isNothing(second.plan)) return { done: nothing(second.plan, session) };
            if (!isRefusal(second.plan)) {
                return { done: await work.act({ ...second, plan: second.plan }, { session, held }) };
            }
            if (second.plan.passesWithOthers !== true || isQuiet()) return { refused: second.plan };
            return { again: "others-changed", error: refusedBy(second.plan, node.inputs.host) };
        });
        if (!("done" in end)) return end;
        return { done: isRest(end.done) ? await end.done.run() : end.done };
    };
    if (work.moves?.(plan) !== true) return act();
    return whileMoving({ clusterId: cluster.helperFacts.clusterId, nodeName: situation.nodeName }, act);
}

/** True if the helper is ahead of the version that nodes join with, and was not tried last yet. */
function avoidNewerHelper(node: Node, { cluster }: Situation): boolean {
    const { address, k0sVersion } = cluster.helper;
    const { avoidedHelpers = [] } = node;
    if (k0sVersion === joinVersion(cluster) || avoidedHelpers.includes(address)) return false;
    node.avoidedHelpers = [...avoidedHelpers, address];
    return true;
}

function isRest<T>(acted: T | Rest<T>): acted is Rest<T> {
    return acted instanceof Rest;
}

function lookAndDecide<P extends Plan>(
    session: Session,
    { remembered, decide }: Looking<P>,
    record: OperationRecord | undefined,
    { held, outlasted }: { readonly held?: HeldLock; readonly outlasted?: Decided<P>["outlasted"] } = {},
): Promise<Decided<P> | OwnHelper> {
    return settled(
        session,
        () => look(session, remembered, held?.lease),
        (situation) => decide(session, { situation, record, held }),
        outlasted,
    );
}

/** Once more in the midst of an act, after which nobody goes back: whatever is in the way ends the operation. */
export async function lookAgain<P extends Plan>(
    work: Looking<P | Refusal>,
    { session, held }: LockedSession,
): Promise<Decided<P>> {
    const decided = await lookAndDecide(session, work, held.found, { held });
    if ("again" in decided) throw decided.error;
    const { plan, situation } = decided;
    // It has begun, so that something was changed.
    if (isRefusal(plan)) throw refusedBy({ ...plan, begun: true }, session.inputs.host);
    return { situation, plan };
}

/** Workers that would be stranded may be on their way out; nothing else that is refused passes with them. */
function mayChange(plan: Plan | Refusal): boolean {
    return isRefusal(plan) ? plan.passesWithOthers === true : plan.kind !== "nothing";
}

function isNothing<T>(plan: { readonly kind: string }): plan is Nothing<T> {
    return plan.kind === "nothing";
}

function nothing<T>({ why, value }: Nothing<T>, { log }: Session): T {
    log.line(why, "quiet");
    return value;
}
