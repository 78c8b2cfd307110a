import { randomBytes, randomUUID } from "node:crypto";
import { hostname } from "node:os";
import type { LeaseObject, NewLease } from "../adapters/kube";
import {
    annotationsOfTurn,
    countsAgainst,
    isTurn,
    isTurnLease,
    leaseOfTurn,
    limitOf,
    nameOfTurn,
    type Turn,
} from "./turns";

export const LOCK_NAMESPACE = "kube-system";
export const CONTROL_PLANE_LEASE = "pulumi-mke-control-plane";
const LOCK_LABEL = "app.kubernetes.io/managed-by";
const LOCK_LABEL_VALUE = "pulumi-mke";
/** The random ID of the holder's process. */
const PROCESS_ANNOTATION = "pulumi-mke/process";
/** The machine ID of the host that the holder is changing. */
const MACHINE_ANNOTATION = "pulumi-mke/machine";
/** The holder's host name and PID, for messages. */
export const HELD_FROM_ANNOTATION = "pulumi-mke/held-from";

/**
 * What is locked: the control plane, one node, or one slot of a semaphore that limits concurrent drains or a pool's
 * unavailable nodes.
 */
export type LockKind = OperationLock | Turn;

/** The lock that an operation runs under. If `machine` is set, the host with that machine ID is locked too. */
export type OperationLock = ({ readonly controlPlane: true } | { readonly node: string }) & {
    readonly machine?: string;
};

const NODE_PREFIX = "pulumi-mke-node-";
export const LOCK_SELECTOR = `${LOCK_LABEL}=${LOCK_LABEL_VALUE}`;

const PROCESS_ID = randomUUID();
const RANDOM_BYTES = 6;

/** Holders of this process whose operations are still running. */
const activeHolders = new Set<string>();

export function leaseNameOf(kind: OperationLock): string {
    return "node" in kind ? `${NODE_PREFIX}${kind.node}` : CONTROL_PLANE_LEASE;
}

/** The name of the locked node, or undefined if this is not a node's Lease. */
export function nodeLockedBy({ name }: Pick<LeaseObject, "name">): string | undefined {
    return name.startsWith(NODE_PREFIX) ? name.slice(NODE_PREFIX.length) : undefined;
}

/** A holder identity that no other operation has. */
export function newHolder(owner: string): string {
    return `${owner}/${randomBytes(RANDOM_BYTES).toString("hex")}`;
}

/** The resource that a holder belongs to: organisation/project/stack/name. */
export function ownerOfHolder(holder: string): string {
    return holder.split("/").slice(0, -1).join("/");
}

export function registerHolder(holder: string): void {
    activeHolders.add(holder);
}

export function unregisterHolder(holder: string): void {
    activeHolders.delete(holder);
}

export function newLease(name: string, holder: string, durationSeconds: number, kind: LockKind): NewLease {
    return {
        namespace: LOCK_NAMESPACE,
        name,
        holder,
        durationSeconds,
        labels: { [LOCK_LABEL]: LOCK_LABEL_VALUE },
        annotations: annotationsOf(kind),
    };
}

/**
 * Returns the Lease with a new holder. The annotation that records the previous holder's operation is kept, because it
 * shows what was interrupted.
 */
export function takenOver(
    lease: LeaseObject,
    {
        holder,
        durationSeconds,
        kind,
    }: { readonly holder: string; readonly durationSeconds: number; readonly kind: LockKind },
    now: string,
): LeaseObject {
    const { [MACHINE_ANNOTATION]: _, ...annotations } = lease.annotations;
    return {
        ...lease,
        holder,
        durationSeconds,
        acquireTime: now,
        labels: { ...lease.labels, [LOCK_LABEL]: LOCK_LABEL_VALUE },
        annotations: { ...annotations, ...annotationsOf(kind) },
    };
}

/** True if a running operation of this process holds the Lease. */
export function isHeldHere(lease: LeaseObject): boolean {
    return lease.annotations[PROCESS_ANNOTATION] === PROCESS_ID && activeHolders.has(lease.holder);
}

/** True if the Lease was released, or was left behind by a finished operation of this process. */
export function isFree(lease: LeaseObject): boolean {
    return (
        lease.holder === "" ||
        (lease.annotations[PROCESS_ANNOTATION] === PROCESS_ID && !activeHolders.has(lease.holder))
    );
}

/**
 * True if the Lease conflicts with the requested lock. Two node locks conflict only on the same machine. A node lock
 * conflicts with the control plane lock only across processes, because one process orders its own operations. A slot
 * (`Turn`) competes only with other slots of the same limit: a drain slot with other drain slots, never with a node or
 * control plane lock.
 */
export function conflicts(kind: LockKind, lease: LeaseObject): boolean {
    if (isFree(lease)) return false;
    if (isTurn(kind)) return countsAgainst(kind, lease);
    if (isTurnLease(lease)) return false;
    if (lease.name === leaseNameOf(kind)) return false;
    if (kind.machine !== undefined && lease.annotations[MACHINE_ANNOTATION] === kind.machine) return true;
    if (isHeldHere(lease)) return false;
    return !("node" in kind) || lease.name === CONTROL_PLANE_LEASE;
}

/** How many conflicting Leases may be held at the same time as this lock. */
export function allowedConflictsFor(kind: LockKind): number {
    return isTurn(kind) ? limitOf(kind) - 1 : 0;
}

export function leaseToTake(kind: LockKind, inUse: readonly LeaseObject[]): string {
    return isTurn(kind) ? leaseOfTurn(kind, inUse) : leaseNameOf(kind);
}

/** The lock's name in messages. */
export function nameOf(kind: LockKind): string {
    return isTurn(kind) ? nameOfTurn(kind) : leaseNameOf(kind);
}

function annotationsOf(kind: LockKind): Record<string, string> {
    return {
        [PROCESS_ANNOTATION]: PROCESS_ID,
        [HELD_FROM_ANNOTATION]: `${hostname()}, process ${process.pid}`,
        ...(isTurn(kind) ? annotationsOfTurn(kind) : machineIn(kind)),
    };
}

function machineIn({ machine }: OperationLock): Record<string, string> {
    return machine === undefined ? {} : { [MACHINE_ANNOTATION]: machine };
}
