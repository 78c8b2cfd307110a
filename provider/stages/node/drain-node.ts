import type { Deadline, PollResult } from "../../basics/deadline";
import { CORDON_ANNOTATION } from "../../decide/host/names";
import { RefusedError } from "../../basics/errors";
import type { HeldLock } from "../../lock";
import type { NodeObject } from "../../model/cluster";
import { findNodeByName } from "../../model/membership/node-lookup";
import { excludeFromBalancers } from "./balancer-exclusion";
import type { KubeletWatch } from "./kubelet-watch";
import { type Operation } from "../operation";
import { withDrainPolicy } from "./drain-policy";
import { Drain, type DrainScope } from "./drain-round";
import { allowGracePeriods } from "./grace-periods";
import { loggedStage, nothingToDo, type Outcome, stage } from "../stage";
import { COMMAND_SECONDS } from "../timing";
import { protectsWorkloads } from "../../decide/workloads/protection";
import { allowSlowStarts } from "../workloads/slow-starts";
import { readPodsOfBudgets } from "./drain-forecast";
import { compareMachineIds } from "../../model/membership/machine-id";

const DRAIN_STAGE = "draining";
const CORDON_STAGE = "cordoning";

/**
 * Sets the cordon and its annotation in one patch. The annotation records that pulumi-mke may undo the cordon
 * (safety.md 13). A Node that another client has cordoned keeps that cordon.
 */
export const cordonNode = stage(
    CORDON_STAGE,
    COMMAND_SECONDS,
    async (operation: Operation) => {
        const { id, cluster, nodeName } = operation;
        const node = await cluster.kube.node(nodeName);
        if (node !== undefined) requireSameMachine(operation, node);
        const hasOtherCordon = node?.unschedulable === true && node.annotations[CORDON_ANNOTATION] === undefined;
        if (!hasOtherCordon) await cluster.kube.setUnschedulable(nodeName, true, { [CORDON_ANNOTATION]: id });
        operation.drainMemory.cordonedNames.add(nodeName);
        if (node !== undefined) await excludeFromBalancers(operation, node);
        return hasOtherCordon ? nothingToDo("cordoned already") : undefined;
    },
    { retriesApi: true },
);

/**
 * Throws if another machine has taken the Node's name (safety.md 5). That can happen while this operation waits for a
 * drain slot, the lock that limits concurrent drains.
 */
function requireSameMachine({ clusterFacts, inputs, nodeName }: Operation, { machineId }: NodeObject): void {
    const plannedMachineId = findNodeByName(clusterFacts.nodes, nodeName)?.machineId ?? "";
    if (compareMachineIds(plannedMachineId, machineId) !== "other") return;
    throw new RefusedError({
        stage: CORDON_STAGE,
        host: inputs.host,
        what: `Node ${nodeName} now belongs to machine ${machineId}`,
        evidence: `this operation was planned for machine ${plannedMachineId}`,
        advice: "The Node was not changed. Run again to plan from the current state.",
        topic: "other-machine",
    });
}

export interface DrainConditions extends DrainScope {
    /** The drain slot: the lock that limits how many nodes drain at once. */
    readonly drainSlot: Pick<HeldLock, "assertHeld">;
    /** If set, the drain ends when the kubelet stops. */
    readonly watch?: KubeletWatch | undefined;
}

/**
 * Evicts the same pods as `kubectl drain --force --ignore-daemonsets --delete-emptydir-data`, and respects disruption
 * budgets (observed.md 13). `withDrainPolicy` decides whether a timeout stops the removal. The drain continues only
 * while the operation holds both its lock and its drain slot.
 */
export const drainNode = loggedStage(DRAIN_STAGE, ({ drain }) => drain.timeout, evictAll);

async function evictAll(
    operation: Operation,
    { drainSlot, watch, ...scope }: DrainConditions,
    deadline: Deadline,
): Promise<Outcome> {
    const { cluster, nodeName, inputs, heldLock } = operation;
    const assertHeld = async (): Promise<void> => {
        await heldLock.assertHeld();
        await drainSlot.assertHeld();
    };
    const drain = new Drain(cluster.kube, nodeName, inputs.drain, assertHeld, scope);
    const poll = async (): Promise<PollResult<Outcome>> => {
        await assertHeld();
        if ((await watch?.hasKubeletStopped()) === true)
            return { done: "stopped: the kubelet went down during the drain" };
        const result = await drain.runRound();
        if ("done" in result) return result;
        // A budget releases the next pod once the replacement of the previous one is Ready.
        await allowSlowStarts(operation, deadline, async () => {
            const held = drain.remainingPods.filter(({ deleting }) => !deleting);
            return readPodsOfBudgets(cluster.kube, held, await cluster.kube.disruptionBudgets());
        });
        return {
            pendingReason: result.pendingReason + allowGracePeriods(operation, drain.remainingPods, deadline),
        };
    };
    const isReversible = protectsWorkloads(operation.handover);
    const advice = "Check the disruption budgets, finalizers and webhooks of these pods.";
    return withDrainPolicy(operation, { stage: DRAIN_STAGE, deadline, isReversible, advice, poll }, scope.selects);
}
