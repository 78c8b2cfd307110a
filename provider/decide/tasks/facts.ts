/**
 * An operation on a node (create, update or delete) first collects `Facts` about the host, the cluster and the current
 * Pulumi run. A pure `decide` function then turns the facts into a `Plan` to execute, or into a `Refusal` that explains
 * why the operation must not proceed. This file has the types and wrappers that those functions share.
 */
import { isAbout } from "../../basics/concerns";
import { withoutLocation } from "../../basics/errors";
import type { ClusterFacts } from "../../model/cluster";
import type { ActualValues } from "../../model/settings/declared-values";
import type { OpenEffect } from "../../model/effects";
import type { Ghost } from "../../model/membership/ghost";
import type { HostFacts, OperationRecord } from "../../model/host";
import type { RawObject } from "../../model/raw-object";
import type { NodeInputs } from "../../model/inputs";
import type { DepartingNode } from "../../model/program/intent";
import type { RemovalContext } from "../../model/program/manifest";
import type { KnownNode } from "../../model/outputs";
import { refuseIfK0sctlLocked } from "../plans/guards";
import { hasInterruptedOperation } from "../plans/plan-common";
import type { RemovalSituation, TargetEtcd, UnresponsiveEtcd } from "../plans/plan-types";
import {
    blockingPredecessors,
    isGhostOrItsRemains,
    refuseDisplacedNode,
    selectRemovableNodes,
    type ReplacementContext,
    withoutNodes,
    withPredecessorAdvice,
} from "../dead-nodes/predecessors";
import { isRefusal, type Refusal } from "../plans/refusal";
import type { RepairSituation } from "../repair/repair-plan";
import type { ApiAccess } from "../api-access/stranded-workers";
import { hasUnverifiedChange } from "../rollout/unfinished-update";
import { isOtherMachine } from "../identity/identity";
import type { Announced } from "../../model/rollout/impact";

/** The observed part of the facts: the state of the host and the cluster, from one round of probes. */
export interface Situation {
    /** Undefined if the host is unreachable. */
    readonly host: HostFacts | undefined;
    /** Why the host is unreachable. */
    readonly unreachableReason?: string;
    /** The host shows another SSH host key than expected, so it may be another machine (safety.md 4). */
    readonly hasHostKeyMismatch?: boolean;
    /** An SSH server responded and rejected the login. */
    readonly loginRejected?: boolean;
    readonly cluster: ClusterFacts;
    readonly nodeName: string;
    /** The IP address of the node's etcd peer or kubelet. */
    readonly peerAddress: string;
    /** The node's open effects. Not read for a join or a removal, whose plans do not depend on them. */
    readonly effects?: readonly OpenEffect[];
    /** For an add: where another machine responds as the stored node whose marker the host has. */
    readonly originalAddress?: string | undefined;
    /** Only for a controller. */
    readonly ghosts?: readonly Ghost[];
    /** Not read for a removal. */
    readonly actualValues?: ActualValues;
    /** Another tool's work, or a difference of versions, blocks every update. Read only after a manual change. */
    readonly isClusterBusy?: boolean;
    /** The missing or invalid files with which k0s would not start. Read only if a declared value is to be restored. */
    readonly brokenFiles?: readonly string[] | undefined;
    /** The `/readyz` checks that the controller's API server fails. Read only for a refresh. */
    readonly failingApiChecks?: readonly string[];
    /** What the host's own etcd reports, or why it could not be queried. */
    readonly targetEtcd?: TargetEtcd | UnresponsiveEtcd | undefined;
}

/** Everything that a plan is derived from. */
export interface Facts extends Situation {
    /**
     * The inputs to apply now. They can differ from `requested` while an upgrade is pending. For example, a worker that
     * requests k0s 1.36 must join with 1.35 while the controllers still run 1.35.
     */
    readonly inputs: NodeInputs;
    /** The inputs as the Pulumi program specifies them. */
    readonly requested: NodeInputs;
    /** The node's identity in the Pulumi state. */
    readonly state: KnownNode;
    /** The inputs are not the owner's. A hosts file, for example, need not list all labels that the owner has set. */
    readonly hasPartialInputs?: true;
    /** The resource is not in the state yet. */
    readonly isNew?: true | undefined;
    /** The host is the only controller, so the cluster is accessed through the host itself. */
    readonly isOnlyController: boolean;
    /** How workers reach the API server: through an external address, a node-local load balancer, or directly. */
    readonly api: Pick<RepairSituation, "apiAccess" | "apiAddresses"> & ApiAccess;
    /** This node's interrupted operation, if any. Operations are recorded on the Lease that serves as their lock. */
    readonly record: OperationRecord | undefined;
    /** The interrupted operations of all nodes that are recorded on that Lease. */
    readonly records: readonly OperationRecord[];
    readonly run: RunFacts;
}

/** What has happened so far in this Pulumi run. All node operations of a run share one provider process. */
export interface RunFacts extends Announced {
    /** This node is a replacement, and the run has already removed the old node (the "predecessor"). */
    readonly hasRemovedPredecessor: boolean;
    /** The address of another machine that is joining with the host's machine ID. */
    readonly cloneAddress: string | undefined;
    /** The ownership tokens (a random ID for each created node) that this process has seen or generated. */
    readonly tokens: ReadonlySet<string>;
    /** The data from which to determine the nodes that this run removes. */
    readonly departures: RemovalContext;
    /**
     * A controller in the node's `cluster.controllers` sets `allowStrandedWorkers`: the user accepts that workers may
     * lose the only API server that they use.
     */
    readonly mayStrandWorkers: boolean;
    /** The node's `drain` in the program, without defaults. Undefined if there is no program, as in `inspect`. */
    readonly declaredDrain?: RawObject | undefined;
    /** Names of the Nodes that this run is currently restarting, upgrading or maintaining. */
    readonly inProgress: readonly string[];
    /** The node whose failure has stopped the rollout. */
    readonly rolloutFailedNode: string | undefined;
    /** Names of the workers that Pulumi deletes once their replacements have joined. */
    readonly replacedWorkers: readonly string[];
    /**
     * The hosts from `Plan.blockingDeadNodes` that this operation has already tried to remove. They are not tried
     * again.
     */
    readonly attemptedRemovals: readonly string[];
}

export interface Plan {
    readonly kind: string;
    /**
     * The facts may be transient, so they are rechecked for `recheckSeconds` seconds (default 30) before the plan is
     * accepted.
     */
    readonly shouldRecheck: boolean;
    readonly recheckSeconds?: number | undefined;
    /** Describes the outage, if the recheck waits for the node itself to recover. */
    readonly briefOutage?: string | undefined;
    /** Dead nodes that must leave before the rest of the plan can be applied (safety.md 25). */
    readonly blockingDeadNodes?: readonly DepartingNode[];
}

/**
 * Runs the safety checks that all operations share ("guards"), then `decide`. If the node is already partly changed, a
 * refusal gets the flag `begun`, so that its error message does not imply that the node is untouched.
 */
export function decideWithGuards<P extends Plan>(facts: Facts, decide: (facts: Facts) => P | Refusal): P | Refusal {
    const plan = refuseIfK0sctlLocked(facts.host) ?? decide(facts);
    return isRefusal(plan) && hasPartialChanges(facts) ? { ...plan, begun: true } : plan;
}

/** True if this run has removed the node's predecessor, or an earlier run left an operation on the node unfinished. */
export function hasPartialChanges(facts: Facts): boolean {
    const { host, run } = facts;
    return (
        run.hasRemovedPredecessor ||
        hasInterruptedOperation(facts) ||
        (host !== undefined && hasUnverifiedChange({ ...facts, host }))
    );
}

/** Converts the facts for `planAdd` and `planRemove`, which apply the decision table in node-matrix.md. */
export function toMatrixSituation({
    inputs,
    api,
    run,
    hasHostKeyMismatch,
    unreachableReason = "",
    ...facts
}: Facts): RemovalSituation {
    const { minControllers, maxControllers } = inputs.cluster;
    return {
        ...facts,
        ...api,
        role: inputs.role,
        inputs: { ...inputs, minControllers, maxControllers },
        tokensOfThisProcess: [...run.tokens],
        ...(hasHostKeyMismatch === true && { hostKeyMismatch: withoutLocation(unreachableReason, inputs.host) }),
    };
}

/**
 * Plans an operation that a dead node may block. For example, the program replaces the dead controller c1 with c4.
 * Pulumi creates c4 before it deletes c1, but c1's etcd member or Node name can prevent c4 from joining.
 *
 * This function calls `decide` as if such dead nodes were already gone, provided that the user permits their removal.
 * `needsDeadNodesRemoved` then reports whether the resulting plan needs that removal: a join does, but adopting a
 * running node does not. If so, the plan lists the dead nodes in `blockingDeadNodes`. If not, `decide` runs again on
 * the unchanged facts.
 */
export function decideWithoutDeadNodes<P extends Plan>(
    facts: Facts,
    replacement: ReplacementContext,
    decide: (facts: Facts) => P | Refusal,
    needsDeadNodesRemoved: (plan: P) => boolean,
): (P & Plan) | Refusal {
    const attemptedHosts = facts.run.attemptedRemovals;
    const blocking = blockingPredecessors(replacement, facts.nodeName, facts.cluster);
    const blockingDeadNodes = selectRemovableNodes(blocking, attemptedHosts);
    const cluster = withoutNodes(facts.cluster, blockingDeadNodes);
    const plan = decide({ ...facts, cluster });
    if (isRefusal(plan)) {
        // A dead node that could not be removed may be the cause, so add advice about that node. A refusal with
        // `failsWithoutWaiting` has another cause, such as a configured limit.
        const mayBeCausedByDeadNode =
            plan.failsWithoutWaiting !== true && isAbout(plan, "quorum", "name-taken", "ghost-member");
        const displacedRefusal = refuseDisplacedNode(replacement, blocking);
        if (displacedRefusal !== undefined && isAbout(plan, "wrong-role", "other-owner")) return displacedRefusal;
        return mayBeCausedByDeadNode
            ? withPredecessorAdvice(plan, replacement, cluster, blocking, attemptedHosts)
            : plan;
    }
    if (blockingDeadNodes.length === 0) return plan;
    // No delete would ever remove a ghost, so any operation does.
    const isDue =
        needsDeadNodesRemoved(plan) ||
        blockingDeadNodes.some((node) => isGhostOrItsRemains(node, replacement, facts.cluster));
    return isDue ? { ...plan, blockingDeadNodes } : decide(facts);
}

/** The host's facts, unless the host is unreachable or its address now leads to another machine. */
export function ownHostOf({ host, state }: Pick<Facts, "host" | "state">): HostFacts | undefined {
    return host === undefined || isOtherMachine(host, state) ? undefined : host;
}

/** A host that shows an unexpected SSH host key or rejects the login has responded. */
export function isHostSilent({ host, loginRejected, hasHostKeyMismatch }: Facts): boolean {
    return host === undefined && loginRejected !== true && hasHostKeyMismatch !== true;
}
