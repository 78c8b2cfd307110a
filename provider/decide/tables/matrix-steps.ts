import type { NodeKind } from "../../model/inputs";
import type { RepairKind } from "./repair-actions";
import type { Verdict } from "./verdicts";

/** The state of a host's k0s installation and Node, as numbered by MKE. `MATRIX` in matrix.ts has the titles. */
export type Scenario = 0 | 1 | 2 | 3 | 4 | 5 | 6 | 7 | 8 | 9 | 10;
export type NodeOperation = "add" | "remove";

/** The steps that add a node. */
export interface AddSteps {
    /** Every kind except `join` adopts or repairs an existing node. */
    readonly kind: "join" | Exclude<RepairKind, "start">;
    /** Before anything else, delete the EtcdMember of the member that left. */
    readonly cleanStaleObject: boolean;
}

/** The steps that remove a node. A step is skipped if its Node or member does not exist. */
export interface RemoveSteps {
    /** Cordon and drain. */
    readonly drain: boolean;
    /**
     * `leave`: request the leave and wait. `wait-left`: wait for a requested leave. `wait-joined-false`: wait for the
     * EtcdMember of a member that has left.
     */
    readonly leave: "leave" | "wait-left" | "wait-joined-false" | "none";
    /** Delete the EtcdMember, once it says `Joined=False`. */
    readonly deleteObject: boolean;
    readonly deleteNode: boolean;
    /**
     * `reset` stops k0s, runs `k0s reset` (best effort) and empties its directories. `folders` only empties the
     * directories.
     */
    readonly hostCleanup: "reset" | "folders" | "none";
    /**
     * mkectl's order of steps. `drain-first`: a healthy host is drained while its kubelet runs, then leaves etcd.
     * `leave-first`: a broken host leaves etcd and loses its EtcdMember before the drain. `object-first`: a healthy
     * host whose member is already gone has its EtcdMember deleted first.
     */
    readonly order: "drain-first" | "leave-first" | "object-first";
}

export type Action =
    | { readonly kind: "fail" }
    | { readonly kind: "add"; readonly steps: AddSteps }
    | { readonly kind: "remove"; readonly steps: RemoveSteps };

/**
 * One cell of the decision table in docs/node-matrix.md: the action for a state of the host (scenario) and of its etcd
 * membership (verdict).
 */
export interface Cell {
    readonly scenario: Scenario;
    /** undefined for workers, and for scenarios that fail before verdicts are computed. */
    readonly verdict: Verdict | undefined;
    readonly kind: NodeKind;
    readonly operation: NodeOperation;
    /** The cell's text in MKE 4 "Node scenarios". */
    readonly documentedText: string;
    readonly action: Action;
}

const NO_REMOVE_STEPS: RemoveSteps = {
    drain: false,
    leave: "none",
    deleteObject: false,
    deleteNode: false,
    hostCleanup: "none",
    order: "drain-first",
};

export const FAIL: Action = { kind: "fail" };

function addAction(kind: AddSteps["kind"], cleanStaleObject = false): Action {
    return { kind: "add", steps: { kind, cleanStaleObject } };
}

function removeAction(steps: Partial<RemoveSteps>): Action {
    return { kind: "remove", steps: { ...NO_REMOVE_STEPS, ...steps } };
}

export const JOIN = addAction("join");
export const CLEAN_THEN_JOIN = addAction("join", true);
export const ADOPT = addAction("adopt");
export const WAIT_READY = addAction("wait-ready");
export const RESTART = addAction("restart");

/** Only removes the host from MkeConfig. */
export const DEREGISTER = removeAction({});
export const RESET = removeAction({ hostCleanup: "reset" });
export const RESET_AND_DELETE_NODE = removeAction({ hostCleanup: "reset", deleteNode: true });
export const EMPTY_DIRECTORIES = removeAction({ hostCleanup: "folders" });

type EtcdSteps = Pick<RemoveSteps, "leave" | "deleteObject">;

/** The remaining etcd steps for each verdict. An existing EtcdMember is always deleted, after `Joined=False`. */
export const NO_ETCD: EtcdSteps = { leave: "none", deleteObject: false };
export const LEAVE: EtcdSteps = { leave: "leave", deleteObject: true };
export const WAIT_LEFT: EtcdSteps = { leave: "wait-left", deleteObject: true };
export const WAIT_JOINED_FALSE: EtcdSteps = { leave: "wait-joined-false", deleteObject: true };
export const DELETE_OBJECT: EtcdSteps = { leave: "none", deleteObject: true };

/** The complete removal of a running node, which is drained while its kubelet still runs. */
export const removeRunningNode = (etcd: EtcdSteps): Action =>
    removeAction({
        ...etcd,
        drain: true,
        deleteNode: true,
        hostCleanup: "reset",
        order: runningNodeRemovalOrder(etcd),
    });

/** Like `removeRunningNode`, without cordon and drain. */
export const removeWithoutDrain = (etcd: EtcdSteps): Action =>
    removeAction({ ...etcd, deleteNode: true, hostCleanup: "reset", order: runningNodeRemovalOrder(etcd) });

/** For a running node: the EtcdMember of a member that has already left is deleted before the drain. */
export function runningNodeRemovalOrder({ leave, deleteObject }: EtcdSteps): RemoveSteps["order"] {
    return deleteObject && (leave === "none" || leave === "wait-joined-false") ? "object-first" : "drain-first";
}

/**
 * For a broken installation with a Node (scenario 6): leave etcd, then cordon, drain and reset. The Node is deleted
 * too, as MKE specifies for such a host without an etcd member.
 */
export const removeBrokenRegistered = (etcd: EtcdSteps): Action =>
    removeAction({ ...etcd, drain: true, deleteNode: true, hostCleanup: "reset", order: "leave-first" });

/**
 * For a blank host, or a broken installation without a Node (scenarios 0, 1 and 7): leave etcd, then reset the host.
 */
export const removeUnregistered = (etcd: EtcdSteps): Action =>
    removeAction({ ...etcd, hostCleanup: "reset", order: "leave-first" });

/** For a host that has this cluster's files but no k0s (scenario 10). */
export const removeLeftoverFiles = (etcd: EtcdSteps): Action =>
    removeAction({ ...etcd, hostCleanup: "folders", order: "leave-first" });
