import { type Deadline, waitFor } from "../../basics/deadline";
import { CORDON_ANNOTATION } from "../../decide/host/names";
import { RefusedError } from "../../basics/errors";
import type { HeldLock } from "../../lock";
import type { NodeObject } from "../../model/cluster";
import { nodeNamed } from "../../model/named";
import type { KubeletWatch } from "./kubelet-watch";
import { type Operation, runsWorkloads } from "../operation";
import { protectUnevictedPodData, withDrainPolicy } from "./drain-policy";
import { Drain } from "./drain-round";
import { removeEvictTaint } from "./evict-taint";
import { milestone, nothingToDo, type Outcome, stage } from "../stage";
import { COMMAND_SECONDS } from "../timing";
import { protectsWorkloads } from "../../decide/workloads/outcomes";

const STAGE = "draining";
const CORDONING = "cordoning";
const UNCORDONING = "un-cordoning";

/**
 * Sets the cordon and its annotation in one patch. The annotation records that pulumi-mke may undo the cordon
 * (safety.md 13). A Node that another client has cordoned is left unchanged.
 */
export const cordonNode = stage(
    CORDONING,
    COMMAND_SECONDS,
    async (operation: Operation) => {
        const { id, cluster, nodeName } = operation;
        const node = await cluster.kube.node(nodeName);
        if (node !== undefined) requireSameMachine(operation, node);
        if (node?.unschedulable === true && node.annotations[CORDON_ANNOTATION] === undefined)
            return nothingToDo("cordoned already");
        await cluster.kube.setUnschedulable(nodeName, true, { [CORDON_ANNOTATION]: id });
    },
    { retriesApi: true },
);

/**
 * Another machine may have taken the Node's name while this operation waited for a drain slot, the lock that limits
 * concurrent drains (safety.md 5).
 */
function requireSameMachine({ clusterFacts, inputs, nodeName }: Operation, { machineId }: NodeObject): void {
    const planned = nodeNamed(clusterFacts.nodes, nodeName)?.machineId ?? "";
    if (planned === "" || machineId === "" || planned === machineId) return;
    throw new RefusedError({
        stage: CORDONING,
        host: inputs.host,
        what: `Node ${nodeName} now belongs to machine ${machineId}; this operation was planned for ${planned}`,
        advice: "The Node was not changed. Run again to plan from the current state.",
        topic: "other-machine",
    });
}

/**
 * Uncordons a joining node, which may have inherited the cordoned Node object of a removed node (MKE 4 "Add nodes",
 * "Un-cordon").
 */
export const uncordonNode = stage(
    UNCORDONING,
    COMMAND_SECONDS,
    async (operation: Operation) => {
        const { cluster, nodeName } = operation;
        if (!runsWorkloads(operation)) return nothingToDo("a plain controller has no Node");
        const node = await cluster.kube.node(nodeName);
        await removeEvictTaint(operation, node);
        if (node?.unschedulable !== true && node?.annotations[CORDON_ANNOTATION] === undefined)
            return nothingToDo("not cordoned");
        await makeSchedulable(operation);
    },
    { retriesApi: true },
);

/** Uncordons the Node only if pulumi-mke cordoned it, so that an administrator's cordon outlasts an upgrade. */
export const removeOwnCordon = stage(
    UNCORDONING,
    ({ timeouts }) => timeouts.api,
    async (operation: Operation) => {
        const { cluster, held, nodeName } = operation;
        const node = runsWorkloads(operation) ? await cluster.kube.node(nodeName) : undefined;
        await removeEvictTaint(operation, node);
        if (node?.annotations[CORDON_ANNOTATION] === undefined) return nothingToDo("not cordoned by pulumi-mke");
        await held.assertHeld();
        await makeSchedulable(operation);
    },
    { retriesApi: true, startsWithoutEngine: true },
);

async function makeSchedulable({ cluster, nodeName }: Operation): Promise<void> {
    await cluster.kube.setUnschedulable(nodeName, false, { [CORDON_ANNOTATION]: null });
}

export interface DrainConditions {
    /** The drain slot: the lock that limits how many nodes drain at once. */
    readonly turn: Pick<HeldLock, "assertHeld">;
    /** If set, the drain ends when the kubelet stops. */
    readonly watch?: KubeletWatch | undefined;
}

/**
 * Evicts the same pods as `kubectl drain --force --ignore-daemonsets --delete-emptydir-data`, and respects disruption
 * budgets (observed.md 13). `drain.onFailure` decides whether a timeout stops the removal. The drain continues only
 * while the operation holds both its lock and its drain slot.
 */
export const drainNode = milestone(
    STAGE,
    ({ drain }) => drain.timeout,
    (operation: Operation, conditions: DrainConditions, deadline: Deadline) =>
        withDrainPolicy(
            operation,
            () => evictAll(operation, conditions, deadline),
            (error) => protectUnevictedPodData(operation, error),
        ),
);

async function evictAll(operation: Operation, { turn, watch }: DrainConditions, deadline: Deadline): Promise<Outcome> {
    const { cluster, nodeName, inputs, held } = operation;
    const assertHeld = async (): Promise<void> => {
        await held.assertHeld();
        await turn.assertHeld();
    };
    const drain = new Drain(cluster.kube, nodeName, inputs.drain, assertHeld);
    return waitFor<Outcome>({
        stage: STAGE,
        host: nodeName,
        deadline,
        interval: 500,
        isReversible: protectsWorkloads(operation.handover),
        advice: "Check the disruption budgets, finalizers and webhooks of these pods, or raise `drain.timeout`.",
        poll: async () => {
            await assertHeld();
            if ((await watch?.pollKubelet()) === true)
                return { done: "stopped: the kubelet went down during the drain" };
            return drain.round();
        },
    });
}
