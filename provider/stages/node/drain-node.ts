import { type Deadline, waitFor } from "../../basics/deadline";
import { CORDON_ANNOTATION } from "../../decide/host/names";
import { type MkeError, RefusedError, TimeoutError, withAdvice } from "../../basics/errors";
import { hasWorkingKubelet } from "../../decide/state/readiness";
import type { HeldLock } from "../../lock";
import type { NodeObject } from "../../model/cluster";
import { nodeNamed } from "../../model/named";
import type { KubeletWatch } from "./kubelet-watch";
import { type Operation, runsWorkloads } from "../operation";
import { withDrainPolicy } from "./drain-policy";
import { Drain } from "./drain-round";
import { removeEvictTaint } from "./evict-taint";
import { type Answer, answer, milestone, nothingToDo, type Outcome, stage } from "../stage";
import { COMMAND_SECONDS } from "../timing";

const STAGE = "draining";
const CORDONING = "cordoning";
const UNCORDONING = "un-cordoning";

/**
 * The annotation says that the cordon is ours to undo (safety.md 13); neither is ever there without the other. A Node that
 * somebody else cordoned is left as it is.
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

/** The turn to drain may have been waited for: by now somebody else's machine may have the name (safety.md 5). */
function requireSameMachine({ clusterFacts, inputs, nodeName }: Operation, { machineId }: NodeObject): void {
    const decided = nodeNamed(clusterFacts.nodes, nodeName)?.machineId ?? "";
    if (decided === "" || machineId === "" || decided === machineId) return;
    throw new RefusedError({
        stage: CORDONING,
        host: inputs.host,
        what: `Node ${nodeName} now belongs to machine ${machineId}; this operation was planned for ${decided}`,
        advice: "The Node was not changed. Run again to plan from the current state.",
        topic: "other-machine",
    });
}

/** A joining host may have taken over a stale Node that was cordoned before its removal (MKE 4 "Add nodes", "Un-cordon"). */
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
        await schedulable(operation);
    },
    { retriesApi: true },
);

/** Lifts only the cordon that pulumi-mke set, so an administrator's outlasts an upgrade. */
export const liftOwnCordon = stage(
    UNCORDONING,
    ({ timeouts }) => timeouts.api,
    async (operation: Operation) => {
        const { cluster, held, nodeName } = operation;
        const node = runsWorkloads(operation) ? await cluster.kube.node(nodeName) : undefined;
        await removeEvictTaint(operation, node);
        if (node?.annotations[CORDON_ANNOTATION] === undefined) return nothingToDo("not cordoned by pulumi-mke");
        await held.prove();
        await cluster.kube.setUnschedulable(nodeName, false, { [CORDON_ANNOTATION]: null });
    },
    { retriesApi: true },
);

/** Takes our own cordon back where the Node works. Answers what becomes of the Node; fails once the lock is lost. */
export const undoCordon = stage(
    UNCORDONING,
    COMMAND_SECONDS,
    async (operation: Operation) => {
        await operation.held.prove();
        const node = await operation.cluster.kube.node(operation.nodeName);
        await removeEvictTaint(operation, node);
        if (node?.annotations[CORDON_ANNOTATION] === undefined)
            return fate("stays cordoned, because another client cordoned it");
        // Its kubelet is gone, stopped by the removal itself perhaps: nothing would run there.
        if (!hasWorkingKubelet(node)) return fate("stays cordoned, because it is NotReady");
        await schedulable(operation);
        return fate("is schedulable again, because the operation stopped there");
    },
    { belongsTogether: true },
);

function fate(words: string): Answer<string> {
    return answer(words, words);
}

async function schedulable({ cluster, nodeName }: Operation): Promise<void> {
    await cluster.kube.setUnschedulable(nodeName, false, { [CORDON_ANNOTATION]: null });
}

/** The drain's error with what became of the Node. */
export function withFate(error: MkeError, fate: string): MkeError {
    return error instanceof TimeoutError ? withAdvice(error, fate) : error;
}

export interface DrainConditions {
    readonly turn: Pick<HeldLock, "prove">;
    /** Given, the drain stops when the kubelet does. */
    readonly watch?: KubeletWatch | undefined;
}

/**
 * Evicts what `kubectl drain --force --ignore-daemonsets --delete-emptydir-data` would, by the policy API, so that disruption
 * budgets hold (observed.md 13). A drain that does not end in time stops the removal only where `drain.onFailure`
 * says so. It goes on only while both the operation's lock and its turn to drain are held.
 */
export const drainNode = milestone(
    STAGE,
    ({ drain }) => drain.timeout,
    (operation: Operation, conditions: DrainConditions, deadline: Deadline) =>
        withDrainPolicy(operation, () => evictAll(operation, conditions, deadline)),
);

async function evictAll(operation: Operation, { turn, watch }: DrainConditions, deadline: Deadline): Promise<Outcome> {
    const { cluster, nodeName, inputs, held } = operation;
    const prove = async (): Promise<void> => {
        await held.prove();
        await turn.prove();
    };
    const drain = new Drain(cluster.kube, nodeName, inputs.drain, prove);
    return waitFor<Outcome>({
        stage: STAGE,
        host: nodeName,
        deadline,
        interval: 500,
        advice: "Check the disruption budgets, finalizers and webhooks of these pods, or raise `drain.timeout`.",
        look: async () => {
            await prove();
            if ((await watch?.look()) === true) return { done: "stopped: the kubelet went down during the drain" };
            return drain.round();
        },
    });
}
