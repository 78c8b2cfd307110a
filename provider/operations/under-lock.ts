import { randomUUID } from "node:crypto";
import { machineOf } from "../adapters/host/machine";
import { isOtherMachine } from "../decide/state/identity";
import { forgetViews } from "../cluster/shared-view";
import { awayIn, mostAway } from "../decide/state/pool";
import type { Refusal } from "../decide/plans/refusal";
import type { Topic } from "../model/topics";
import { defined } from "../basics/defined";
import type { HostFacts, OperationRecord } from "../model/host";
import { kindOf, type NodeInputs } from "../model/inputs";
import { type HeldLock, type LockKind, type LockRequest, type OperationLock, withLock } from "../lock";
import { isHeld, recordLeft } from "../lock/peek";
import { helperRemoved } from "../run/in-flight";
import { type HostOperation, newProgress, type Operation } from "../stages/operation";
import { hasBegun } from "./decide";
import type { Situation } from "./look";
import { clusterElsewhere, type Node, type Session } from "./session";
import { directoriesToStore, inputsOnHost } from "../decide/host/layout";

/**
 * Runs the action under the lock of its kind: controllers share one, so that membership changes one at a time; workers have
 * one for each node name. It covers the machine that the look found, too (safety.md 14).
 */
export function underLock<T>(
    session: Session,
    { nodeName, machineId }: LockScope,
    action: (held: HeldLock) => Promise<T>,
): Promise<T> {
    const proceed = (): void => {
        if (session.isHelperRemoved()) throw helperRemoved(session.cluster.helper.address);
    };
    const request = requestFor(session, lockKindOf(session.inputs, nodeName, machineId));
    return withLock({ ...request, proceed }, action).finally(forgetViews);
}

function requestFor(session: Session, kind: LockKind): LockRequest {
    const { inputs, cluster, log } = session;
    return {
        kube: () => cluster.kube,
        elsewhere: () => clusterElsewhere(session, cluster),
        clusterId: cluster.helperFacts.clusterId,
        kind,
        owner: inputs.owner,
        target: inputs.host,
        timeoutSeconds: inputs.timeouts.lock,
        adoptStale: inputs.lock.adoptStale,
        log,
    };
}

function lockKindOf({ role }: NodeInputs, nodeName: string, machineId?: string): OperationLock {
    const machine = machineId === undefined || machineId === "" ? {} : { machine: machineId };
    return { ...(kindOf(role) === "controller" ? { controlPlane: true } : { node: nodeName }), ...machine };
}

/** What an operation works on: two with one name, or with one machine, take turns. */
export interface LockScope {
    readonly nodeName: string;
    /** undefined: the machine is not touched under this lock. */
    readonly machineId?: string | undefined;
}

/** The node, and its machine unless state knows that it was another one: that one is none of the node's. */
export function nodeAndMachine(
    { nodeName, host }: Situation,
    state: { readonly machineId?: string | undefined },
): LockScope {
    const isOther = host !== undefined && isOtherMachine(host, defined({ machineId: state.machineId }));
    return { nodeName, machineId: isOther ? undefined : host?.machineId };
}

/** What an interrupted operation left in the lock, for the first look; nothing for a worker whose name is not known yet. */
export async function interruptedBefore(
    { cluster, inputs }: Session,
    nodeName: string | undefined,
): Promise<OperationRecord | undefined> {
    if (nodeName === undefined && inputs.role === "worker") return undefined;
    const { owner, host } = inputs;
    return recordLeft(cluster.kube, lockKindOf(inputs, nodeName ?? ""), { owner, target: host });
}

/** Refusals that speak of etcd's members, which another operation may be changing. */
const OF_MEMBERS: readonly (Topic | undefined)[] = ["quorum", "ghost-member"];

/** True while somebody holds the control plane's lock, where that is the operation's own too. */
export async function isChanging({ cluster, inputs }: Session): Promise<boolean> {
    return inputs.role !== "worker" && isHeld(cluster.kube, { controlPlane: true });
}

/**
 * A refusal ends the operation before the lock, with nothing written (safety.md 7). But a member that joins or leaves just now
 * looks like a broken one: while somebody holds the control plane's lock, only the decision under it counts. `wasChanging`: as it
 * was before the look.
 */
export async function leftToLock(session: Session, refusal: Refusal, wasChanging: boolean): Promise<boolean> {
    if (!OF_MEMBERS.includes(refusal.topic) || refusal.stands === true) return false;
    if (!wasChanging && !(await isHeld(session.cluster.kube, { controlPlane: true }))) return false;
    session.log.line(
        `another operation is changing the control plane; checking again when it finishes: ${refusal.what}`,
    );
    return true;
}

/** A session and the lock that it holds. */
export interface LockedSession {
    readonly session: Session;
    readonly held: HeldLock;
    /** Its node has the turn to be away already, for all of the act. */
    readonly isAway?: true;
    /** Nodes that this run removes, and that do not count towards `maxUnavailable`. */
    readonly departing?: readonly string[];
}

/**
 * Runs the action while the node has a turn to be away, if it is in a pool. Locks are taken in this order: the control plane's or
 * the node's, the turn to be away, the turn to drain. Nobody who holds one asks for an earlier one, nor for another of its kind, so that
 * none waits for ever.
 */
export function whileAway<T>(
    { session, isAway, departing = [] }: LockedSession,
    { nodeName, cluster }: Situation,
    action: () => Promise<T>,
): Promise<T> {
    const { pool } = session.inputs;
    if (pool === undefined || isAway === true) return action();
    const others = async (): Promise<readonly string[]> =>
        awayIn(pool.name, await session.cluster.kube.nodes()).filter((name) => !departing.includes(name));
    const limit = mostAway(pool, nodeName, cluster.nodes);
    return withLock(requestFor(session, { away: { pool: pool.name, node: nodeName, limit, others } }), action);
}

/** What the pipelines work with; `situation` is the look that was decided on under the lock. */
export function operationOf(
    node: Node,
    locked: LockedSession,
    situation: Situation,
    { token, installedBinary }: { readonly token: string; readonly installedBinary?: boolean },
): Operation {
    const { session, held } = locked;
    const { inputs, cluster, log } = session;
    const { begun, hostChanged, origin } = node.progress;
    node.progress = { ...newProgress(installedBinary), begun, hostChanged, ...defined({ origin }) };
    return {
        id: randomUUID(),
        kind: kindOf(inputs.role),
        inputs,
        log,
        cluster,
        clusterFacts: situation.cluster,
        held,
        nodeName: situation.nodeName,
        peerAddress: situation.peerAddress,
        begunBefore: begun || hasBegun(session, situation, { state: { token }, record: held.found }),
        token,
        progress: node.progress,
        backups: node.run.backups.of(cluster.helperFacts.clusterId),
        takingTurnToDrain: (action) => withLock(requestFor(session, { drain: inputs.drain.concurrency }), action),
        whileAway: (action) => whileAway(locked, situation, action),
        departures: () => node.run.departures(cluster.helperFacts.clusterId),
    };
}

/** The same operation with its host; undefined where that does not answer. */
export function withHost(operation: Operation, session: Session, situation: Situation): HostOperation | undefined {
    return situation.host === undefined ? undefined : onHost(operation, session, situation.host);
}

export function onHost(operation: Operation, { target, inputs }: Session, hostFacts: HostFacts): HostOperation {
    return {
        ...operation,
        target: target.onMachine(machineOf(hostFacts)),
        hostFacts,
        inputs: inputsOnHost(operation.inputs, hostFacts),
        directories: directoriesToStore(inputs, hostFacts),
    };
}
