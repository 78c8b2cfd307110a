import { firstLine } from "../../basics/text";
import type { ClusterFacts } from "../../model/cluster";
import type { HostFacts, OperationRecord } from "../../model/host";
import type { NodeInputs } from "../../model/inputs";
import type { DepartingNode } from "../../model/intent";
import type { Departures } from "../../model/manifest";
import type { KnownNode } from "../../model/outputs";
import { checkGuards } from "../plans/guards";
import type { RemovalSituation, UnresponsiveEtcd, TargetEtcd } from "../plans/plan";
import { hasInterruptedOperation } from "../plans/plan-common";
import {
    blockingPredecessors,
    selectRemovableNodes,
    type ReplacementContext,
    withoutNodes,
    withPredecessorAdvice,
} from "../plans/predecessors";
import { isRefusal, type Refusal } from "../plans/refusal";
import type { RepairSituation } from "../plans/repair-plan";
import type { ApiAccess } from "../plans/stranded-workers";
import { hasUnverifiedChange } from "../state/unfinished-turn";

/** The state of the host and the cluster, from one round of probes. */
export interface Situation {
    /** Undefined if the host is unreachable. */
    readonly host: HostFacts | undefined;
    /** Why the host is unreachable. */
    readonly unreachableReason?: string;
    /** The host shows another SSH host key than expected, so it may be another machine (safety.md 4). */
    readonly otherHostKey?: boolean;
    /** An SSH server responded and rejected the login. */
    readonly loginRejected?: boolean;
    readonly cluster: ClusterFacts;
    readonly nodeName: string;
    readonly peerAddress: string;
    /** What the host's own etcd reports, or why it could not be queried. */
    readonly targetEtcd?: TargetEtcd | UnresponsiveEtcd | undefined;
}

/** Everything that a plan is derived from. */
export interface Facts extends Situation {
    /**
     * The effective inputs, with the k0s version that a join would install. They differ from `requested` while an
     * upgrade is pending.
     */
    readonly inputs: NodeInputs;
    /** The inputs as the Pulumi program specifies them. */
    readonly requested: NodeInputs;
    /** The node's identity in the Pulumi state. */
    readonly state: KnownNode;
    /** The resource is not in the state yet. */
    readonly isNew?: true | undefined;
    /** The host is the only controller, so the cluster is accessed through the host itself. */
    readonly isOnlyController: boolean;
    readonly api: Pick<RepairSituation, "apiAccess"> & ApiAccess;
    /** Interrupted operations that the lock's Lease records: `record` for this node, `records` for all nodes. */
    readonly record: OperationRecord | undefined;
    readonly records: readonly OperationRecord[];
    readonly run: RunFacts;
}

/** What the other operations of this process have done so far. */
export interface RunFacts {
    /** This run has removed the node that this one replaces. */
    readonly hasRemovedPredecessor: boolean;
    /** The address of another machine that is joining with the host's machine ID. */
    readonly cloneAddress: string | undefined;
    /** The ownership tokens (a random ID for each created node) that this process has seen or generated. */
    readonly tokens: ReadonlySet<string>;
    readonly departures: Departures;
    /** One of the node's `cluster.controllers` has `allowStrandedWorkers`. */
    readonly mayStrandWorkers: boolean;
    /** Names of the Nodes that this run is currently restarting, upgrading or maintaining. */
    readonly inProgress: readonly string[];
    /** The node whose failure has stopped the rollout. */
    readonly rolloutFailedNode: string | undefined;
    /** Names of the workers that Pulumi deletes once their replacements have joined. */
    readonly replacedWorkers: readonly string[];
    /** Hosts of the dead nodes whose removal this operation has attempted. */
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
    /** Dead nodes that must leave before the rest of the plan can be applied (safety.md 25). */
    readonly removeFirst?: readonly DepartingNode[];
}

/**
 * Runs the checks that all operations share, then `decide`. A refusal records whether the node had already been
 * changed.
 */
export function decideWithGuards<P extends Plan>(facts: Facts, decide: (facts: Facts) => P | Refusal): P | Refusal {
    const plan = checkGuards(facts) ?? decide(facts);
    return isRefusal(plan) && hasPartialChanges(facts) ? { ...plan, begun: true } : plan;
}

/**
 * True if this run has removed the node that this one replaces, or an earlier run left an operation on the node
 * unfinished.
 */
export function hasPartialChanges(facts: Facts): boolean {
    const { host, run } = facts;
    return (
        run.hasRemovedPredecessor ||
        hasInterruptedOperation(facts) ||
        (host !== undefined && hasUnverifiedChange({ ...facts, host }))
    );
}

/** Converts the facts to the input of `planAdd` and `planRemove` (docs/node-matrix.md). */
export function toMatrixSituation({
    inputs,
    api,
    run,
    otherHostKey,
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
        ...(otherHostKey === true && { otherHostKey: firstLine(unreachableReason) }),
    };
}

/**
 * A dead node that the program has replaced or dropped can block an operation, for example by holding its Node name.
 * This plans as if such nodes were already gone, provided that they may be removed. If `isBlocked` reports that the
 * resulting plan requires their removal, they are listed in its `removeFirst`. Otherwise the plan is made from the
 * unchanged facts.
 */
export function decideWithoutDeadNodes<P extends Plan>(
    facts: Facts,
    replacement: ReplacementContext,
    decide: (facts: Facts) => P | Refusal,
    isBlocked: (plan: P) => boolean,
): (P & Plan) | Refusal {
    const attemptedHosts = facts.run.attemptedRemovals;
    const blocking = blockingPredecessors(replacement, facts.nodeName, facts.cluster);
    const removeFirst = selectRemovableNodes(blocking, attemptedHosts);
    const cluster = withoutNodes(facts.cluster, removeFirst);
    const plan = decide({ ...facts, cluster });
    if (isRefusal(plan)) {
        const mayBeCausedByDeadNode =
            plan.isDefinitive !== true && (plan.topic === "quorum" || plan.topic === "name-taken");
        return mayBeCausedByDeadNode
            ? withPredecessorAdvice(plan, replacement, { cluster, blocking, attemptedHosts })
            : plan;
    }
    if (removeFirst.length === 0) return plan;
    return isBlocked(plan) ? { ...plan, removeFirst } : decide(facts);
}
