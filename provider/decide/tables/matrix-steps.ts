import type { NodeKind } from "../../model/inputs";
import type { Mending } from "./mending";
import type { Verdict } from "./verdicts";

export type Scenario = 0 | 1 | 2 | 3 | 4 | 5 | 6 | 7 | 8 | 9 | 10;
export type NodeOperation = "add" | "remove";

/** What an add does; everything else is "report, fail". */
export interface AddSteps {
    /** `join`: a normal join. Any other kind adopts or repairs an existing node. */
    readonly kind: "join" | Exclude<Mending, "start">;
    /** Before anything else, delete the EtcdMember of the member that left. */
    readonly cleanStaleObject: boolean;
}

/** Which stages of a removal are done; the pipelines skip what has no object to act on. */
export interface RemoveSteps {
    /** Cordon and drain. */
    readonly drain: boolean;
    /**
     * `leave`: request the leave and wait. `wait-left`: wait for a requested leave. `wait-joined-false`: wait for the EtcdMember of a
     * member that has left.
     */
    readonly leave: "leave" | "wait-left" | "wait-joined-false" | "none";
    /** Delete the EtcdMember, once it says `Joined=False`. */
    readonly deleteObject: boolean;
    readonly deleteNode: boolean;
    /** `reset`: stop, `k0s reset` (best effort), folders. `folders`: folders only. */
    readonly machine: "reset" | "folders" | "none";
    /**
     * mkectl's order of steps. `drain-first`: a healthy host is drained while its kubelet runs, then leaves etcd. `leave-first`: a
     * broken host leaves etcd and loses its EtcdMember before the drain. `object-first`: a healthy host whose member is already gone
     * has its EtcdMember deleted first.
     */
    readonly order: "drain-first" | "leave-first" | "object-first";
}

export type Action =
    | { readonly kind: "fail" }
    | { readonly kind: "add"; readonly steps: AddSteps }
    | { readonly kind: "remove"; readonly steps: RemoveSteps };

/** One cell of the node matrix (docs/node-matrix.md). */
export interface Cell {
    readonly scenario: Scenario;
    /** undefined for workers, and for scenarios that fail before verdicts are computed. */
    readonly verdict: Verdict | undefined;
    readonly kind: NodeKind;
    readonly operation: NodeOperation;
    /** The cell's text in MKE 4 "Node scenarios". */
    readonly words: string;
    readonly action: Action;
}

const NOTHING: RemoveSteps = {
    drain: false,
    leave: "none",
    deleteObject: false,
    deleteNode: false,
    machine: "none",
    order: "drain-first",
};

export const FAIL: Action = { kind: "fail" };

function add(kind: AddSteps["kind"], cleanStaleObject = false): Action {
    return { kind: "add", steps: { kind, cleanStaleObject } };
}

function remove(steps: Partial<RemoveSteps>): Action {
    return { kind: "remove", steps: { ...NOTHING, ...steps } };
}

export const JOIN = add("join");
export const CLEAN_THEN_JOIN = add("join", true);
export const ADOPT = add("adopt");
export const WAIT_READY = add("wait-ready");
export const RESTART = add("restart");

/** Nothing on the host or in the cluster; "de-register from MKEConfig only". */
export const DEREGISTER = remove({});
export const RESET = remove({ machine: "reset" });
export const RESET_AND_NODE = remove({ machine: "reset", deleteNode: true });
export const FOLDERS = remove({ machine: "folders" });

type Etcd = Pick<RemoveSteps, "leave" | "deleteObject">;

/** The remaining etcd steps for each verdict. An existing EtcdMember is always deleted, after `Joined=False`. */
export const NO_ETCD: Etcd = { leave: "none", deleteObject: false };
export const LEAVE: Etcd = { leave: "leave", deleteObject: true };
export const WAIT_LEFT: Etcd = { leave: "wait-left", deleteObject: true };
export const WAIT_JOINED_FALSE: Etcd = { leave: "wait-joined-false", deleteObject: true };
export const DELETE_OBJECT: Etcd = { leave: "none", deleteObject: true };

/** The whole removal of a node whose k0s runs: drained while its kubelet lives. */
export const happyPath = (etcd: Etcd): Action =>
    remove({ ...etcd, drain: true, deleteNode: true, machine: "reset", order: orderOf(etcd) });

/** Like `happyPath`, without cordon and drain. */
export const happyPathUndrained = (etcd: Etcd): Action =>
    remove({ ...etcd, deleteNode: true, machine: "reset", order: orderOf(etcd) });

/** For a running node: the EtcdMember of a member that has already left is deleted before the drain. */
export function orderOf({ leave, deleteObject }: Etcd): RemoveSteps["order"] {
    return deleteObject && (leave === "none" || leave === "wait-joined-false") ? "object-first" : "drain-first";
}

/** Scenario 6: leave etcd, then cordon, drain and reset. The Node is deleted too, as in that scenario's row without a member. */
export const brokenRegistered = (etcd: Etcd): Action =>
    remove({ ...etcd, drain: true, deleteNode: true, machine: "reset", order: "leave-first" });

/** Scenarios 0, 1 and 7: remove the etcd member, then reset the host. */
export const brokenUnregistered = (etcd: Etcd): Action => remove({ ...etcd, machine: "reset", order: "leave-first" });

/** Scenario 10. */
export const leftovers = (etcd: Etcd): Action => remove({ ...etcd, machine: "folders", order: "leave-first" });
