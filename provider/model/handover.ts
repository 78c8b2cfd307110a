import type { Cascade } from "./cascade";
import type { Role } from "./inputs";
import type { DepartingNode } from "./intent";
import type { DeclaredNode, FailedOperation } from "./manifest";

/** The context of a `delete`: the node as stored in the state, and what the current program declares. */
export interface NodeDeleteContext {
    readonly node: DepartingNode & { readonly role: Role; readonly clusterId?: string | undefined };
    /** The controller addresses in the node's stored inputs. */
    readonly controllers: readonly string[];
    readonly declaredNodes: readonly DeclaredNode[];
    /** The node operations that have failed so far in this Pulumi run. */
    readonly failures: readonly FailedOperation[];
    /** The declared resource that replaces the node. */
    readonly successor: DeclaredNode | undefined;
    /** Pulumi deletes this node before it creates the replacement (`deleteBeforeReplace`). */
    readonly isDeletedFirst: boolean;
    /** Set if Pulumi deletes the node because the VM that it depends on is being replaced. */
    readonly cascade?: Cascade | undefined;
    /** The declared component that the node belonged to. */
    readonly component: string | undefined;
}

/** A declared node that may take over from one that leaves. */
export type Successor = Pick<DeclaredNode, "owner" | "formerOwner" | "host" | "machineId" | "startupTaints">;

/** Which nodes, if any, take over the workloads of a node that is being removed (safety.md 38). */
export interface Handover {
    /**
     * - `replacement`: new nodes have joined to take over.
     * - `delete-first`: the successor joins after the removal.
     * - `shrink`: nothing replaces the node.
     * - `destroy`: the run declares no nodes.
     */
    readonly kind: "replacement" | "delete-first" | "shrink" | "destroy";
    /** The node is still healthy, so its removal can be undone. If false, workload checks never block the removal. */
    readonly isServing: boolean;
    /** Unless the list is empty, one of these nodes must pass every health check that the leaving node passes. */
    readonly successors: readonly Successor[];
    /** The successor of a delete-first replacement. `keepsVolumes`: it has the same machine and the same Node name. */
    readonly pendingSuccessor?: { readonly owner: string; readonly keepsVolumes: boolean };
    /** The program still declares the node's resource or component, so its current `drain` settings apply. */
    readonly isStillDeclared: boolean;
    /**
     * The current program explicitly sets `drain.onFailure: "continue"`. "continue" is also the default, so the stored
     * inputs do not show whether the user chose it.
     */
    readonly continuesOnFailure: boolean;
}

/**
 * The prefix of annotations on a Node that was removed from the program but is still in the cluster. Each annotation
 * names a resource that joined afterwards and may take over the Node's workloads.
 */
export const SUCCESSOR_ANNOTATION_PREFIX = "pulumi-mke/successor-";
