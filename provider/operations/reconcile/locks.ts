import { forgetViews } from "../../cluster/shared-view";
import type { Refusal } from "../../decide/plans/refusal";
import { type HeldLock, type LockKind, type LockRequest, type OperationLock, withLock } from "../../lock";
import { isHeld, recordLeft } from "../../lock/peek";
import type { OperationRecord } from "../../model/host";
import type { NodeInputs } from "../../model/inputs";
import { helperRemoved } from "../../run/in-flight";
import { requireGoAhead } from "./go-ahead";
import { type End, isConnectionLost } from "./retry-policy";
import { clusterElsewhere, type Session } from "./session";

/**
 * Locks are taken in this order, and one of each at a time, so they cannot deadlock: the control plane's or the node's, a slot of the
 * pool, a drain slot.
 */

/** Controllers share one lock, so that membership changes one at a time. Each worker has its own (safety.md 14). */
export function underLock<T>(
    session: Session,
    nodeName: string,
    machineId: string | undefined,
    action: (held: HeldLock) => Promise<End<T>>,
): Promise<End<T>> {
    const proceed = (): void => {
        if (session.isHelperRemoved()) throw helperRemoved(session.cluster.helper.address);
        requireGoAhead(session.node, session.node.progress.begun);
    };
    const request = lockRequest(session, lockOf(session.inputs, nodeName, machineId));
    return withLock({ ...request, proceed }, action).finally(forgetViews);
}

/** Runs the action in a slot of the pool, or in a drain slot. A failure is recorded before the next node gets the slot. */
export function inSlot<T>(
    session: Session,
    kind: LockKind,
    hasBegun: boolean,
    action: (held: HeldLock) => Promise<T>,
): Promise<T> {
    const { node, run, inputs, cluster } = session;
    const proceed = (): void => requireGoAhead(node, hasBegun);
    return withLock({ ...lockRequest(session, kind), proceed }, async (held) => {
        proceed();
        try {
            return await action(held);
        } catch (error) {
            // After a lost connection, the operation may still succeed through another helper.
            if (!isConnectionLost(error)) run.failures.add(inputs, cluster.helperFacts.clusterId);
            throw error;
        }
    });
}

function lockRequest(session: Session, kind: LockKind): LockRequest {
    const { inputs, cluster, log } = session;
    return {
        ...{ kind, log, owner: inputs.owner, target: inputs.host, clusterId: cluster.helperFacts.clusterId },
        kube: () => cluster.kube,
        elsewhere: () => clusterElsewhere(session, cluster),
        timeoutSeconds: inputs.timeouts.lock,
        adoptStale: inputs.lock.adoptStale,
    };
}

function lockOf({ role }: NodeInputs, node: string, machine = ""): OperationLock {
    return { ...(role === "worker" ? { node } : { controlPlane: true }), ...(machine !== "" && { machine }) };
}

/** What an interrupted operation left in the lock. A worker's lock cannot be found until its name is known. */
export async function recordInLock({
    cluster,
    inputs,
    state: { nodeName },
}: Session): Promise<OperationRecord | undefined> {
    if (nodeName === undefined && inputs.role === "worker") return undefined;
    return recordLeft(cluster.kube, lockOf(inputs, nodeName ?? ""), { owner: inputs.owner, target: inputs.host });
}

/** True for a controller while another operation holds the control plane's lock. */
export async function isChanging({ cluster, inputs }: Session): Promise<boolean> {
    return inputs.role !== "worker" && isHeld(cluster.kube, { controlPlane: true });
}

/**
 * A refusal normally ends the operation before the lock (safety.md 7). But a member that is joining or leaving looks broken, so while the
 * control plane's lock is held, only the plan under it counts. `wasChanging`: the lock was held before the facts were gathered.
 */
export async function leftToLock({ cluster, log }: Session, refusal: Refusal, wasChanging: boolean): Promise<boolean> {
    if ((refusal.topic !== "quorum" && refusal.topic !== "ghost-member") || refusal.stands === true) return false;
    if (!wasChanging && !(await isHeld(cluster.kube, { controlPlane: true }))) return false;
    log.line(`another operation is changing the control plane; checking again when it finishes: ${refusal.what}`);
    return true;
}
