/** Queues and runs a node's "turn": its part of a rolling update, from the first check until it is back in service. */
import { hasScheduledWork } from "../../decide/plans/plan-turn";
import { type Refusal, refuse } from "../../decide/plans/refusal";
import { disrupts, withoutRepairs } from "../../decide/plans/sequence";
import { describeStop } from "../../decide/plans/turn-blockers";
import { abandonedUpgrade } from "../../decide/state/abandoned-upgrade";
import { adviceAmong, NOT_READY_GRACE_MS } from "../../decide/state/cluster-health";
import { unavailableLimitFor } from "../../decide/state/pool";
import { isHealthyBaseline } from "../../decide/state/system-pods";
import type { Plan } from "../../decide/tasks/facts";
import { departingNodes, type NodeUpdate } from "../../decide/tasks/update";
import type { HostFacts } from "../../model/host";
import { INTERRUPTED_MAINTENANCE } from "../../model/maintenance";
import type { FoundOutputs } from "../../model/outputs";
import { updateNode } from "../../pipelines/update-node";
import type { TurnQueue } from "../../run/rollout";
import { isAccepted } from "../../stages/node/node-host";
import type { HostOperation } from "../../stages/operation";
import { withAddedDrift } from "../../state/outputs";
import { finishOperation } from "../found";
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

export function blockedBy({ blockers, awaitsJoin }: NodeUpdate): BlockedTurn | undefined {
    if (blockers.length === 0) return undefined;
    return {
        kind: "blocked",
        what: [blockers.map(({ what }) => what).join("; "), adviceAmong(blockers).join(" ")].filter(Boolean).join(". "),
        awaitsJoin,
        shouldRecheck: blockers.every(({ transient, topic }) => transient || topic === "unhealthy-bystander"),
        recheckSeconds: blockers.every(({ transient }) => transient) ? NOT_READY_GRACE_MS / 1000 : RECOVERY_SECONDS,
    };
}

/**
 * True if a worker without `maxUnavailable` uses the default pool for this update, and so is updated one at a time.
 * That does not apply to an update that only changes settings (safety.md 21).
 */
function isPooled(plan: NodeUpdate): boolean {
    return hasScheduledWork(plan) || plan.changes.restart || plan.repair.isPreventive === true;
}

export function queueOf({ session: { run }, facts: { inputs, nodeName, cluster }, plan }: TurnRound): TurnQueue {
    const { resumes } = plan;
    if (inputs.role !== "worker") return { group: "controllers", limit: 1, resumes };
    const { pool = isPooled(plan) ? DEFAULT_POOL : undefined } = inputs;
    if (pool !== undefined)
        return { group: `pool ${pool.name}`, limit: unavailableLimitFor(pool, nodeName, cluster.nodes), resumes };
    // With `canary`, workers are updated one at a time until one passes its health checks, then all the others
    // together. Each component has its own settings, so it gets its own canary. Standalone workers form one group.
    return { group: `settings ${run.program.lifecycleOf(inputs).component ?? ""}`, limit: "canary", resumes };
}

/** Builds the update's context. Overrides `drain.onFailure`, because an update must stop after a failed drain. */
export function turnOperationOf(round: TurnRound): HostOperation {
    const { facts, plan } = round;
    const inputs = hasScheduledWork(plan) ? facts.requested : facts.inputs;
    return hostOperationOf(
        { ...round, isPooled: isPooled(plan), departing: departingNodes(facts).nodeNames },
        { inputs: { ...inputs, drain: { ...inputs.drain, onFailure: "fail" } } },
    );
}

/**
 * Applies the update. Runs under the node's lock, so that a failure is recorded before the next node starts. A failure
 * that left the host unchanged does not stop the other nodes, because updating one of them may be the fix.
 */
export async function applyTurn(round: TurnRound): Promise<FoundOutputs> {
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
    // Another node may fail while this node is waiting because of its pool's `maxUnavailable`.
    node.recheck = () =>
        plan.isVoluntary ? refuseAfterStop(run.failures.stoppedBy(clusterId, "turns"), nodeName) : undefined;
    try {
        await updateNode(operation, plan);
    } catch (error) {
        const isDisruptive = disrupts(withoutRepairs(plan.sequence), "runtime");
        if (isDisruptive && progress.hostChanged && !isConnectionLost(error))
            run.failures.add(facts.inputs, clusterId, { stops: "turns", name: nodeName });
        throw error;
    }
    // A node shows that the change is safe only if it was healthy before, and passed its checks without a user's
    // waiver.
    const countsAsCanary = progress.isProven === true && !isAccepted(operation) && isHealthyBaseline(progress.baseline);
    if (countsAsCanary && plan.isVoluntary) run.rolloutOf(clusterId).noteProven(queueOf(round));
    // Do not retry a completed upgrade or maintenance. The retry would find nothing to do, and wrongly report the work
    // as postponed.
    progress.isResumable = !hasScheduledWork(plan);
    const found = { ...(await finishOperation(operation, run)), ...(plan.upgrade && { k0sVersion: plan.upgrade.to }) };
    const abandoned = abandonedUpgrade(facts.cluster, facts.requested, { ...operation, version: found.k0sVersion });
    if (abandoned !== undefined) operation.log.warn(abandoned);
    return [abandoned ?? [], plan.staysInMaintenance ? INTERRUPTED_MAINTENANCE : []]
        .flat()
        .reduce(withAddedDrift, found);
}

function refuseAfterStop(failedAt: string | undefined, nodeName: string): Refusal | undefined {
    if (failedAt === undefined || failedAt === nodeName) return undefined;
    const advice = `Fix the error of ${failedAt} or revert the change, then run \`pulumi up\` again.`;
    return { ...refuse(describeStop(failedAt), []), stage: "waiting for its turn", advice };
}
