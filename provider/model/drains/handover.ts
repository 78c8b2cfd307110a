/**
 * Before a healthy node is drained and removed, pulumi-mke checks that its workloads can run elsewhere. For example, if
 * the program replaces worker w1 with w2, then w2 is the "successor" of w1, and must be as healthy as w1. Pulumi does
 * not tell a `delete` why it was called, so the provider derives that (`Handover`) from `NodeDeleteContext`.
 *
 * A node is "declared" if the current Pulumi program contains its resource. An `owner` is the ID of such a resource.
 */
import type { Cascade } from "../program/cascade";
import type { DrainInputs, NodeInputs, Role } from "../inputs";
import type { DepartingNode } from "../program/intent";
import type { DeclaredNode, FailedOperation, RemovalContext } from "../program/manifest";

/** The context of a `delete`: the node as stored in the state, and what the current program declares. */
export interface NodeDeleteContext extends Pick<RemovalContext, "standings" | "isComplete" | "commandFacts"> {
    readonly node: DepartingNode & { readonly role: Role; readonly clusterId?: string | undefined };
    /** The controller addresses in the node's stored inputs. */
    readonly controllers: readonly string[];
    readonly declaredNodes: readonly DeclaredNode[];
    /** The nodes of this cluster for which Pulumi has called `delete` in this run, including this node. */
    readonly deletedNodes: readonly DepartingNode[];
    /** The node operations that have failed so far in this Pulumi run. */
    readonly failures: readonly FailedOperation[];
    /** The declared resource that directly replaces the node, if any. */
    readonly successor: DeclaredNode | undefined;
    /** Pulumi deletes this node before it creates the replacement (`deleteBeforeReplace`). */
    readonly isDeletedFirst: boolean;
    /** Set if Pulumi deletes the node because the VM that it depends on is being replaced. */
    readonly cascade?: Cascade | undefined;
    /** The hosts of the other controllers that this run's replacements take out, if the node may only leave alone. */
    readonly absentControllers?: readonly string[];
    /** The node's component resource (a control plane or worker pool), if the program still declares that component. */
    readonly component: string | undefined;
}

/** A declared node that may take over the workloads of a node that is being removed. */
export type Successor = Pick<DeclaredNode, "owner" | "formerOwner" | "host" | "machineId" | "startupTaints">;

/** A run that declares no nodes although the cluster stays, such as `pulumi destroy --target`. */
export interface PartialDestroy {
    /** Why the cluster stays. */
    readonly evidence: string;
    /** The Nodes that the run is known to delete. */
    readonly leavingNames: readonly string[];
    /** The run deletes this worker and all others of its stack, or may delete every node. */
    readonly isTeardown: boolean;
    /** The other leaving workers, as far as the state shows them. */
    readonly otherWorkers: readonly LeavingWorker[];
}

export interface LeavingWorker {
    readonly nodeName: string;
    readonly host: string;
    readonly drain: DrainInputs;
}

/** Which nodes, if any, take over the workloads of a node that is being removed (safety.md 38). */
export interface Handover {
    /**
     * - `replacement`: new nodes have joined to take over.
     * - `delete-first`: the successor joins after the removal.
     * - `shrink`: nothing replaces the node.
     * - `destroy`: the run declares no nodes, and ends the cluster.
     */
    readonly kind: "replacement" | "delete-first" | "shrink" | "destroy";
    /**
     * The leaving node is still a healthy part of the cluster, so it can stay in service if a workload check fails. If
     * false, only its local volumes can block the removal.
     */
    readonly isServing: boolean;
    /** The host is reachable and provably this resource's. */
    readonly hasHostAccess?: boolean;
    /** `"strict"` keeps its local volumes even if it is broken: its host is accessible and not half removed. */
    readonly guardsVolumes?: boolean;
    /** Its etcd member is unhealthy, so no controller can join until it has left or recovered. */
    readonly blocksJoins?: boolean;
    /** Set for a shrink in a run that declares no nodes. */
    readonly partialDestroy?: PartialDestroy;
    /** Unless the list is empty, one of these nodes must pass every health check that the leaving node passes. */
    readonly successors: readonly Successor[];
    /**
     * For "delete-first": the successor that has yet to join. `keepsVolumes` is true if the successor has the same host
     * and Node name, and so keeps the leaving node's local persistent volumes. `inputs` is undefined if Pulumi deletes
     * the node ahead of its machine, before it has shown them.
     */
    readonly pendingSuccessor?: {
        readonly owner: string;
        readonly keepsVolumes: boolean;
        readonly inputs?: NodeInputs | undefined;
        /** False unless its address is known. */
        readonly hasOtherAddress: boolean;
    };
    /** The program still declares the node's resource or component, so its current `drain` settings apply. */
    readonly isStillDeclared: boolean;
    /** In a preview: the run may edit another Node before this removal, which can make it fit for the pods. */
    readonly mayOtherNodesChange?: boolean;
    /** In a preview: no remaining node has shown its rules yet, but one may still do so. */
    readonly mayInheritMoves?: boolean;
    /** The node is an abandoned join, to which no `drain` setting of the program applies (safety.md 41). */
    readonly isAbandoned?: boolean;
}

/**
 * The prefix of the annotations that a joining node sets on the Nodes that it replaces. The value is the joining node's
 * `owner`. If the run fails before the old Nodes are deleted, the annotations let the next run tell this replacement
 * from a scale-down.
 */
export const SUCCESSOR_ANNOTATION_PREFIX = "pulumi-mke/successor-";
