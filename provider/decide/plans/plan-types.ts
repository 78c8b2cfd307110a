import type { ClusterFacts, ControlNodeObject, EtcdMemberObject, Member, NodeObject } from "../../model/cluster";
import type { HostFacts, OperationRecord } from "../../model/host";
import type { NodeInputs, Role } from "../../model/inputs";
import type { KnownNode } from "../../model/outputs";
import type { VerdictReport } from "../state/etcd-verdict";
import type { Ownership } from "../state/identity";
import type { AddSteps, RemoveSteps, Scenario } from "../tables/matrix-steps";
import type { LeaveMethod } from "./quorum";
import type { Refusal } from "./refusal";
import type { ApiAccess } from "./stranded-workers";

/** The input of a plan: one probe of the host, one read of the cluster, the state and the inputs. */
export interface AddSituation extends ApiAccess {
    readonly role: Role;
    readonly host: HostFacts;
    readonly cluster: ClusterFacts;
    readonly nodeName: string;
    /** Address of the etcd peer or of the kubelet. */
    readonly peerAddress: string;
    readonly state?: KnownNode;
    /** The cluster that the target's etcd serves. Undefined if it is proven not to be running (safety.md 2). */
    readonly targetEtcd?: TargetEtcd | UnresponsiveEtcd | undefined;
    /**
     * An unfinished operation that the lock's Lease records. The host's marker file may record one too (safety.md 11).
     */
    readonly record?: OperationRecord | undefined;
    readonly inputs: PlanInputs;
    /** Set if the resource is not in the state yet. With `adopt: "required"`, its host must then already be a node. */
    readonly isNew?: true | undefined;
}

/** Like `AddSituation`, but the host may be unreachable. */
export type RemovalSituation = Omit<AddSituation, "host"> & {
    /** Undefined if the host is unreachable. */
    readonly host: HostFacts | undefined;
    /** Set if the host is unreachable because its key does not match `connection.hostKey`. */
    readonly otherHostKey?: string;
    /**
     * The ownership tokens that this process has written. Each create marks its node with such a random ID. A node with
     * such a token, other than this resource's own, has a new owner, and the delete must leave it alone.
     */
    readonly tokensOfThisProcess?: readonly string[];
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
     * The host's state, as numbered in the decision table (docs/node-matrix.md). Undefined if the host is unreachable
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
    readonly resumes?: OperationRecord;
}

export interface AddPlan extends PlanBase {
    readonly kind: "add";
    readonly steps: AddSteps | RemainingJoinSteps;
    readonly ownership: Ownership;
    /** The leftovers of a partial join, which are rolled back before the steps. */
    readonly undo?: PartialJoinCleanup;
}

/**
 * Continues an interrupted join, which the decision table does not cover: ensures that the service runs, then waits as
 * a join does.
 */
export type RemainingJoinSteps =
    { readonly kind: "continue-worker" } | { readonly kind: "continue-controller"; readonly ownMember: Member };

export interface PartialJoinCleanup {
    /** A member that the interrupted join added but never started. It is removed by ID. */
    readonly member?: Member;
    /** Whether to stop the k0s service, reset the host and empty its k0s directories before joining again. */
    readonly resetHost: boolean;
}

export interface RemovePlan extends PlanBase {
    readonly kind: "remove";
    readonly steps: RemoveSteps;
    readonly leaveMethod: LeaveMethod;
    readonly member: Member | undefined;
    readonly etcdMember: EtcdMemberObject | undefined;
    /** The Node to delete, if any. */
    readonly node: NodeObject | undefined;
    readonly controlNode: ControlNodeObject | undefined;
    /** The Node of another machine that has the address now. */
    readonly nodeReusingAddress: NodeObject | undefined;
    /** If false, nothing is written to the host, and `notes` gives the reason. */
    readonly touchesHost: boolean;
    /** Why the host must not be reset. The removal runs its other steps, then fails with this refusal. */
    readonly resetRefusal?: Refusal;
}

/** A resource that this process created has claimed the node, so the delete does nothing. */
export interface SkipDeletePlan {
    readonly kind: "leave-alone";
    readonly why: string;
    /** An ownership claim is never transient. */
    readonly shouldRecheck: false;
}
