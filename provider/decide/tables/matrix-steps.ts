/**
 * The actions in the decision table for adding and removing nodes (matrix.ts, node-matrix.md). The table follows
 * the published behaviour of mkectl, the CLI of Mirantis Kubernetes Engine (MKE). An action is chosen by:
 * - the "scenario": the state of the host's k0s installation and Node;
 * - the "verdict", for a controller: how etcd's member list compares with the controller's EtcdMember object.
 *
 * EtcdMember is a k0s custom resource, and is what "object" means in the names below. To remove a member, the provider
 * sets `spec.leave` on the EtcdMember. k0s then removes the member from etcd, and sets the condition `Joined=False`.
 */
import type { NodeKind } from "../../model/inputs";
import type { RepairKind } from "./repair-actions";
import type { Verdict } from "./verdicts";

/** MKE's scenario number. For example, 1 is a clean host and 2 is a Ready node. See node-matrix.md for all. */
export type Scenario = 0 | 1 | 2 | 3 | 4 | 5 | 6 | 7 | 8 | 9 | 10;
export type NodeOperation = "add" | "remove";

/** The steps that add a node. */
export interface AddSteps {
    /** Every kind except `join` adopts or repairs an existing node. */
    readonly kind: "join" | RepairKind;
    /** First delete the EtcdMember that remains from this host's earlier etcd membership. */
    readonly cleanStaleObject: boolean;
}

/** The steps that remove a node. A step is skipped if its Node or member does not exist. */
export interface RemoveSteps {
    /** Cordon and drain. */
    readonly drain: boolean;
    /**
     * - `leave`: set `spec.leave`, and wait until the member has left etcd.
     * - `wait-left`: `spec.leave` is already set, so only wait.
     * - `wait-joined-false`: the member has already left etcd, so wait until its EtcdMember reports `Joined=False`.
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
     * The order of the steps, as in mkectl.
     * - `drain-first`, for a running node: drain while the kubelet still runs, then leave etcd.
     * - `leave-first`, for a broken host: leave etcd and delete the EtcdMember, then drain.
     * - `object-first`, for a running node that has already left etcd: delete the EtcdMember, then drain.
     */
    readonly order: "drain-first" | "leave-first" | "object-first";
}

export type Action =
    | { readonly kind: "fail" }
    | { readonly kind: "add"; readonly steps: AddSteps }
    | { readonly kind: "remove"; readonly steps: RemoveSteps };

/** One cell of the decision table. */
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

/** Only removes the host from the host list in MkeConfig, MKE's cluster configuration object. */
export const DEREGISTER = removeAction({});
export const RESET = removeAction({ hostCleanup: "reset" });
export const RESET_AND_DELETE_NODE = removeAction({ hostCleanup: "reset", deleteNode: true });
export const EMPTY_DIRECTORIES = removeAction({ hostCleanup: "folders" });

/**
 * The etcd steps that a removal still has to do. The table picks one of the constants below by verdict. An existing
 * EtcdMember is always deleted, once it reports `Joined=False`.
 */
type EtcdSteps = Pick<RemoveSteps, "leave" | "deleteObject">;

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
