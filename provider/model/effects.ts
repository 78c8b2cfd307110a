/** An "effect" is a temporary change to the cluster, such as a cordon. It is "open" until a run has finished or undone it. */
import { haveCommonAddress } from "./addresses";
import type { Drift } from "./drift";
import type { OperationRecord } from "./host";
import type { Role } from "./inputs";

export type EffectKind =
    | "leave"
    | "cordon"
    | "move"
    | "withdrawal"
    | "soft-taint"
    | "workloads"
    | "settings"
    | "turn"
    | "pull"
    | "steering-taint";

export interface OpenEffect {
    readonly kind: EffectKind;
    /** The Node that it concerns. */
    readonly nodeName?: string;
    /** The controller that it concerns, which may have no Node. */
    readonly peerAddress?: string | undefined;
    /** The resource that manages the node, if the record names it. */
    readonly owner?: string | undefined;
    /** Describes the effect to the user. */
    readonly drift: Drift;
}

export function isEffectOn(
    node: { readonly role: Role; readonly nodeName: string; readonly peerAddress?: string | undefined },
    { nodeName, peerAddress }: OpenEffect,
): boolean {
    if (peerAddress === undefined) return node.role !== "controller" && nodeName === node.nodeName;
    return node.role !== "worker" && haveCommonAddress([peerAddress], [node.peerAddress ?? ""]);
}

/** A lock's Lease is deleted when its operation succeeds, so one that remains is the trace of an unfinished operation. */
export interface LockTrace {
    /** The locked worker. Undefined for the control plane's lock. */
    readonly nodeName: string | undefined;
    /** The resource that holds the lock, or "". */
    readonly owner: string;
    readonly record?: OperationRecord;
}
