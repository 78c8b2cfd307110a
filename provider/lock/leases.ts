/**
 * Maps locks to Kubernetes Leases: their names, their annotations, and which of them conflict. A "holder" is the
 * identity that one operation writes into a Lease: its Pulumi resource (the "owner") and a random suffix.
 */
import { randomBytes, randomUUID } from "node:crypto";
import { hostname } from "node:os";
import type { LeaseObject, NewLease } from "../adapters/kube";
import { omitUndefined } from "../basics/omit-undefined";
import {
    slotAnnotations,
    countsAgainstLimit,
    isSemaphoreSlot,
    isSlotLease,
    chooseSlotLeaseName,
    concurrencyLimitOf,
    describeSlotPurpose,
    type SemaphoreSlot,
} from "./slots";
import { compareMachineIds } from "../model/membership/machine-id";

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
export type LockKind = OperationLock | SemaphoreSlot;

/** The lock that an operation runs under. If `machineId` is set, the host with that machine ID is locked too. */
export type OperationLock = ({ readonly controlPlane: true } | { readonly node: string }) & {
    readonly machineId?: string;
};

const NODE_LEASE_PREFIX = "pulumi-mke-node-";
export const LOCK_SELECTOR = `${LOCK_LABEL}=${LOCK_LABEL_VALUE}`;

const PROCESS_ID = randomUUID();
const HOLDER_SUFFIX_BYTES = 6;

/** Holders of this process whose operations are still running. */
const activeHolders = new Set<string>();

export function leaseNameOf(kind: OperationLock): string {
    return "node" in kind ? `${NODE_LEASE_PREFIX}${kind.node}` : CONTROL_PLANE_LEASE;
}

/** The name of the locked node, or undefined if this is not a node's Lease. */
export function lockedNodeName({ name }: Pick<LeaseObject, "name">): string | undefined {
    return name.startsWith(NODE_LEASE_PREFIX) ? name.slice(NODE_LEASE_PREFIX.length) : undefined;
}

/** A holder identity that no other operation has. */
export function newHolderIdentity(owner: string): string {
    return `${owner}/${randomBytes(HOLDER_SUFFIX_BYTES).toString("hex")}`;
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
        annotations: buildLeaseAnnotations(kind),
    };
}

/**
 * Returns the Lease with a new holder. The annotation that records the previous holder's operation is kept, because it
 * shows what was interrupted.
 */
export function withNewHolder(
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
        annotations: { ...annotations, ...buildLeaseAnnotations(kind) },
    };
}

/** True if a running operation of this process holds the Lease. */
export function isHeldByThisProcess(lease: LeaseObject): boolean {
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
 * True if the Lease conflicts with the requested lock. A node or control plane lock's own Lease does not count.
 * - Two locks on the same machine always conflict. Other node locks do not conflict with each other.
 * - A node lock conflicts with another process's control plane lock. One process orders its own operations itself.
 * - A semaphore slot competes only with slots of the same semaphore, never with a node or control plane lock.
 */
export function conflictsWithLease(kind: LockKind, lease: LeaseObject): boolean {
    if (isFree(lease)) return false;
    if (isSemaphoreSlot(kind)) return countsAgainstLimit(kind, lease);
    if (isSlotLease(lease)) return false;
    if (lease.name === leaseNameOf(kind)) return false;
    if (compareMachineIds(lease.annotations[MACHINE_ANNOTATION], kind.machineId) === "same") return true;
    if (isHeldByThisProcess(lease)) return false;
    const wantsControlPlane = !("node" in kind);
    return wantsControlPlane || lease.name === CONTROL_PLANE_LEASE;
}

/** How many conflicting Leases may be held at the same time as this lock. */
export function allowedConflictsFor(kind: LockKind): number {
    return isSemaphoreSlot(kind) ? concurrencyLimitOf(kind) - 1 : 0;
}

export function chooseLeaseName(kind: LockKind, conflictingLeases: readonly LeaseObject[]): string {
    return isSemaphoreSlot(kind) ? chooseSlotLeaseName(kind, conflictingLeases) : leaseNameOf(kind);
}

/** The lock's name in messages. */
export function describeLock(kind: LockKind): string {
    return isSemaphoreSlot(kind) ? describeSlotPurpose(kind) : leaseNameOf(kind);
}

function buildLeaseAnnotations(kind: LockKind): Record<string, string> {
    return {
        [PROCESS_ANNOTATION]: PROCESS_ID,
        [HELD_FROM_ANNOTATION]: `${hostname()}, process ${process.pid}`,
        ...(isSemaphoreSlot(kind) ? slotAnnotations(kind) : omitUndefined({ [MACHINE_ANNOTATION]: kind.machineId })),
    };
}
