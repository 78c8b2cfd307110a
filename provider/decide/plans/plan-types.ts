/**
 * Types for planning how to add or remove a node. A planner takes a "situation" (everything that is known about the
 * node and its cluster) and returns a "plan" (the steps to run). Most steps come from the decision table in
 * node-matrix.md.
 */
import type { ClusterFacts, ControlNodeObject, EtcdMemberObject, Member, NodeObject } from "../../model/cluster";
import type { HostFacts, OperationRecord } from "../../model/host";
import type { NodeInputs, Role } from "../../model/inputs";
import type { KnownNode } from "../../model/outputs";
import type { VerdictReport } from "../etcd/etcd-verdict";
import type { Ownership } from "../identity/identity";
import type { AddSteps, RemoveSteps, Scenario } from "../tables/matrix-steps";
import type { LeaveMethod } from "../etcd/quorum";
import type { Refusal } from "./refusal";
import type { ApiAccess } from "../api-access/stranded-workers";

/** The situation of a node whose host is reachable. Used both for adding and for removing the node. */
export interface ReachableSituation extends ApiAccess {
    readonly role: Role;
    readonly host: HostFacts;
    readonly cluster: ClusterFacts;
    readonly nodeName: string;
    /** Address of the etcd peer or of the kubelet. */
    readonly peerAddress: string;
    /** The node's stored outputs, normally from the Pulumi state. */
    readonly state?: KnownNode;
    /** What the etcd on this node's host reports. Undefined if etcd is proven not to run there (safety.md 2). */
    readonly targetEtcd?: TargetEtcd | UnresponsiveEtcd | undefined;
    /**
     * An interrupted operation, as recorded on the Kubernetes Lease that serves as the lock. `host.marker` may hold
     * such a record too (safety.md 11).
     */
    readonly record?: OperationRecord | undefined;
    readonly inputs: PlanInputs;
    /** Set if the resource is not in the state yet. With `adopt: "required"`, its host must then already be a node. */
    readonly isNew?: true | undefined;
}

/** Like `ReachableSituation`, but the host may be unreachable. */
export type RemovalSituation = Omit<ReachableSituation, "host"> & {
    /** Undefined if the host is unreachable. */
    readonly host: HostFacts | undefined;
    /** Set if the host is unreachable because its key does not match `connection.hostKey`. */
    readonly hostKeyMismatch?: string;
    /**
     * Each create marks its node with a random ID, the ownership token. These are the tokens that this provider process
     * has written. They let a delete detect that a replacement resource has just claimed the same machine.
     */
    readonly tokensOfThisProcess?: readonly string[];
    /** See `DepartingNode.isGhost`. */
    readonly isGhost?: boolean;
};

export interface TargetEtcd {
    readonly clusterId: bigint;
    /** Undefined if unknown, because a learner cannot list members. */
    readonly memberIds: readonly bigint[] | undefined;
}

/** An etcd that may be running, but whose cluster is unknown. */
export interface UnresponsiveEtcd {
    /** Why it could not be queried. */
    readonly queryFailure: string;
}

/** The resource inputs that affect planning. */
export type PlanInputs = Pick<NodeInputs, "owner" | "adopt" | "onUnreachable" | "allowStrandedWorkers"> & {
    /** The SSH address. If the host is unreachable, it identifies the node's operation record in the lock's Lease. */
    readonly host?: string;
    readonly minControllers: number;
    readonly maxControllers: number;
};

interface PlanBase {
    /**
     * The host's state, as numbered in the decision table (node-matrix.md). Undefined if the host is unreachable
     * or is a different machine.
     */
    readonly scenario: Scenario | undefined;
    /** The state of the node's etcd membership, as classified in the same table. */
    readonly verdict: VerdictReport | undefined;
    /** Log messages about skipped stages and about steps that are left to the user. */
    readonly notes: readonly string[];
    /** The scenario or verdict may be transient, so recheck for a limited time before acting. */
    readonly shouldRecheck: boolean;
    /** The interrupted operation that explains the state. If set, its record determines the steps. */
    readonly resumedOperation?: OperationRecord;
}

export interface AddPlan extends PlanBase {
    readonly kind: "add";
    readonly steps: AddSteps | RemainingJoinSteps;
    /** Which resource owns the node now, and whether this resource may claim it. */
    readonly ownership: Ownership;
    /** The leftovers of a partial join, which are rolled back before the steps. */
    readonly undo?: PartialJoinCleanup;
}

/**
 * Continues an interrupted join, which the decision table does not cover. The k0s service is started if necessary, and
 * the operation then waits for the node to finish joining.
 */
export type RemainingJoinSteps =
    { readonly kind: "continue-worker" } | { readonly kind: "continue-controller"; readonly ownMember: Member };

export interface PartialJoinCleanup {
    /** A member that the interrupted join added but never started. It is removed by ID. */
    readonly member?: Member;
    /** The Node of a controller that an interrupted removal has taken out of etcd. */
    readonly node?: NodeObject;
    /** Whether to stop the k0s service, reset the host and empty its k0s directories before joining again. */
    readonly resetHost: boolean;
}

export interface RemovePlan extends PlanBase {
    readonly kind: "remove";
    readonly steps: RemoveSteps;
    /** Whether k0s removes the etcd member on request, or the provider calls etcd's MemberRemove itself. */
    readonly leaveMethod: LeaveMethod;
    /** The node's entry in etcd's member list. */
    readonly member: Member | undefined;
    /** k0s's EtcdMember custom resource for the node. */
    readonly etcdMember: EtcdMemberObject | undefined;
    /** The Node to delete, if any. */
    readonly node: NodeObject | undefined;
    readonly controlNode: ControlNodeObject | undefined;
    /** The Node of another machine that has taken over this node's address. */
    readonly nodeReusingAddress: NodeObject | undefined;
    /** If false, nothing is written to the host, and `notes` gives the reason. */
    readonly touchesHost: boolean;
    /** Why the host must not be reset. The removal runs its other steps, then fails with this refusal. */
    readonly resetRefusal?: Refusal;
    /** Describes an outage from which the node may still recover. */
    readonly briefOutage?: string | undefined;
}

/** A resource that this process created has claimed the node, so the delete does nothing. */
export interface SkipDeletePlan {
    readonly kind: "leave-alone";
    readonly why: string;
    /** An ownership claim is never transient. */
    readonly shouldRecheck: false;
}
