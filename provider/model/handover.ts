import type { Cascade } from "./cascade";
import type { Role } from "./inputs";
import type { DepartingNode } from "./intent";
import type { DeclaredNode, Failure } from "./manifest";

/** A stored node that the engine deletes, and the current program. */
export interface DeleteInRun {
    readonly node: DepartingNode & { readonly role: Role; readonly clusterId?: string | undefined };
    /** The controllers in its stored inputs. */
    readonly controllers: readonly string[];
    readonly declared: readonly DeclaredNode[];
    readonly failures: readonly Failure[];
    /** The declared resource that replaces the node. */
    readonly successor: DeclaredNode | undefined;
    /** The delete precedes the create of the node's own successor. */
    readonly isDeletedFirst: boolean;
    readonly cascade?: Cascade | undefined;
    /** The declared component that the node belonged to. */
    readonly component: string | undefined;
}

/** A declared node that may take over from one that leaves. */
export type Successor = Pick<DeclaredNode, "owner" | "formerOwner" | "host" | "machineId" | "startupTaints">;

/** What the program expects to become of a removed node's applications (safety.md 38). */
export interface Handover {
    /**
     * - `replacement`: new nodes have joined to take over.
     * - `delete-first`: the successor joins after the removal.
     * - `shrink`: nothing replaces the node.
     * - `destroy`: the run declares no nodes.
     */
    readonly kind: "replacement" | "delete-first" | "shrink" | "destroy";
    /** The node works, so its removal can still be undone. A broken node may always leave. */
    readonly isServing: boolean;
    /** Unless the list is empty, one of them must pass every check that the node passes. */
    readonly successors: readonly Successor[];
    /** The successor of a delete-first replacement. `keepsVolumes`: it has the same machine and the same Node name. */
    readonly rejoins?: { readonly owner: string; readonly keepsVolumes: boolean };
    /** The program still declares the node's resource or component, so its current `drain` settings apply. */
    readonly isConfigurable: boolean;
    /** The program itself specifies `drain.onFailure: "continue"`. The state cannot tell that from the default. */
    readonly continuesOnFailure: boolean;
}

/** Prefix of the annotations on a Node that the program has dropped. Each names a resource that has joined since then. */
export const SUCCESSOR_ANNOTATION = "pulumi-mke/successor-";
