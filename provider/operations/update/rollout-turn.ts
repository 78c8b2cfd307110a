/** Queues and runs a node's "turn": its part of a rolling update, from the first check until it is back in service. */
import { hasScheduledWork } from "../../decide/plans/plan-turn";
import { type Refusal, refuse } from "../../decide/plans/refusal";
import { causesDisruption, withoutRepairs } from "../../decide/plans/change-sequence";
import { describeRolloutStop } from "../../decide/plans/turn-blockers";
import { describeAbandonedUpgrade } from "../../decide/state/abandoned-upgrade";
import { collectAdvice, NOT_READY_GRACE_MS } from "../../decide/state/cluster-health";
import { unavailableLimitFor } from "../../decide/state/pool";
import { isHealthyBaseline } from "../../decide/state/system-pods";
import type { Plan } from "../../decide/tasks/facts";
import { departingNodes, type NodeUpdate } from "../../decide/tasks/update";
import type { HostFacts } from "../../model/host";
import { INTERRUPTED_MAINTENANCE } from "../../model/maintenance";
import type { ObservedOutputs } from "../../model/outputs";
import { updateNode } from "../../pipelines/update-node";
import type { TurnQueue } from "../../run/rollout";
import { isHealthWaived } from "../../stages/node/node-host";
import type { HostOperation } from "../../stages/operation";
import { withAddedDrift } from "../../state/outputs";
import { finishOperation } from "../observed-outputs";
import { DEFAULT_POOL, hostOperationOf } from "../reconcile/operation";
import { isConnectionLost } from "../reconcile/retry-policy";
import type { Round } from "../reconcile/task";

/** API servers can fail their health check briefly after another controller's restart. */
const RECOVERY_SECONDS = 10;

/**
 * The plan for a change that cannot proceed yet. The decision is made again under the lock, when no other controller
 * can be joining or leaving.
 */
export interface BlockedTurn extends Plan {
    readonly kind: "blocked";
    /** Why the change is blocked, with any advice for the user. */
    readonly what: string;
    /** True if the join of another controller would unblock the change. */
    readonly awaitsJoin?: true | undefined;
}

export type TurnRound = Round<NodeUpdate & { readonly host: HostFacts }>;

export function blockedTurnOf({ blockers, awaitsJoin }: NodeUpdate): BlockedTurn | undefined {
    if (blockers.length === 0) return undefined;
    return {
        kind: "blocked",
        what: [blockers.map(({ what }) => what).join("; "), collectAdvice(blockers).join(" ")]
            .filter(Boolean)
            .join(". "),
        awaitsJoin,
        // "unhealthy-bystander" means that another node is unhealthy, which may be temporary.
        shouldRecheck: blockers.every(({ transient, topic }) => transient || topic === "unhealthy-bystander"),
        recheckSeconds: blockers.every(({ transient }) => transient) ? NOT_READY_GRACE_MS / 1000 : RECOVERY_SECONDS,
    };
}

/**
 * True if a worker without `maxUnavailable` uses the default pool for this update, and so is updated one at a time.
 * That does not apply to an update that only changes settings (safety.md 21).
 */
function usesDefaultPool(plan: NodeUpdate): boolean {
    return hasScheduledWork(plan) || plan.changes.restart || plan.repair.isPreventive === true;
}

export function rolloutQueueOf({ session: { run }, facts: { inputs, nodeName, cluster }, plan }: TurnRound): TurnQueue {
    const { resumes: isResumed } = plan;
    if (inputs.role !== "worker") return { group: "controllers", limit: 1, isResumed };
    const { pool = usesDefaultPool(plan) ? DEFAULT_POOL : undefined } = inputs;
    if (pool !== undefined)
        return { group: `pool ${pool.name}`, limit: unavailableLimitFor(pool, nodeName, cluster.nodes), isResumed };
    // With `canary`, workers are updated one at a time until one passes its health checks, then all the others
    // together. Each component has its own settings, so it gets its own canary. Standalone workers form one group.
    return { group: `settings ${run.program.lifecycleOf(inputs).component ?? ""}`, limit: "canary", isResumed };
}

/** Builds the update's context. Overrides `drain.onFailure`, because an update must stop after a failed drain. */
export function turnOperationOf(round: TurnRound): HostOperation {
    const { facts, plan } = round;
    const inputs = hasScheduledWork(plan) ? facts.requested : facts.inputs;
    return hostOperationOf(
        { ...round, usesDefaultPool: usesDefaultPool(plan), departingNodeNames: departingNodes(facts).nodeNames },
        { inputs: { ...inputs, drain: { ...inputs.drain, onFailure: "fail" } } },
    );
}

/**
 * Applies the update. Runs under the node's lock, so that a failure is recorded before the next node starts. A failure
 * that left the host unchanged does not stop the other nodes, because updating one of them may be the fix.
 */
export async function applyTurn(round: TurnRound): Promise<ObservedOutputs> {
    const {
        session: { node, run },
        facts,
        plan,
    } = round;
    const { clusterId } = facts.cluster.helper;
    const operation = turnOperationOf(round);
    const { progress, nodeName } = operation;
    // Allow a retry after a lost connection: the controller through which the cluster is accessed may itself restart.
    Object.assign(progress, { begun: true, isResumable: true });
    // Another node may fail while this node is waiting because of its pool's `maxUnavailable`. That stops a voluntary
    // update (one that a change to the program requests), but not a repair.
    node.recheck = () =>
        plan.isVoluntary
            ? refuseIfRolloutStopped(run.failures.findBlockingNode(clusterId, "turns"), nodeName)
            : undefined;
    try {
        await updateNode(operation, plan);
    } catch (error) {
        const isDisruptive = causesDisruption(withoutRepairs(plan.sequence), "runtime");
        if (isDisruptive && progress.hostChanged && !isConnectionLost(error))
            run.failures.add(facts.inputs, clusterId, { blocks: "turns", name: nodeName });
        throw error;
    }
    // A node shows that the change is safe only if it was healthy before, and passed its checks without a user's
    // waiver.
    const countsAsCanary =
        progress.isVerified === true && !isHealthWaived(operation) && isHealthyBaseline(progress.baseline);
    if (countsAsCanary && plan.isVoluntary) run.rolloutOf(clusterId).recordCanaryPassed(rolloutQueueOf(round));
    // Do not retry a completed upgrade or maintenance. The retry would find nothing to do, and wrongly report the work
    // as postponed.
    progress.isResumable = !hasScheduledWork(plan);
    const outputs = {
        ...(await finishOperation(operation, run)),
        ...(plan.upgrade && { k0sVersion: plan.upgrade.to }),
    };
    const abandonedUpgradeWarning = describeAbandonedUpgrade(facts.cluster, facts.requested, {
        ...operation,
        version: outputs.k0sVersion,
    });
    if (abandonedUpgradeWarning !== undefined) operation.log.warn(abandonedUpgradeWarning);
    return [abandonedUpgradeWarning ?? [], plan.staysInMaintenance ? INTERRUPTED_MAINTENANCE : []]
        .flat()
        .reduce(withAddedDrift, outputs);
}

function refuseIfRolloutStopped(failedNode: string | undefined, nodeName: string): Refusal | undefined {
    if (failedNode === undefined || failedNode === nodeName) return undefined;
    const advice = `Fix the error of ${failedNode} or revert the change, then run \`pulumi up\` again.`;
    return { ...refuse(describeRolloutStop(failedNode), []), stage: "waiting for its turn", advice };
}
