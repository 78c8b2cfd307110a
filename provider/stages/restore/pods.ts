/**
 * The last stage of restoring a cluster from a backup. It runs for each node that runs pods.
 *
 * The poll callbacks return `{ done }` with a result, or `{ pendingReason }` to keep waiting.
 */
import type { Deadline, PollResult } from "../../basics/deadline";
import { recover } from "../../basics/errors";
import { describeNotReady } from "../../decide/health/readiness";
import type { NodeObject } from "../../model/cluster";
import { registeredNodeName } from "../../model/host";
import type { NodeHealthContext } from "../node/node-host";
import { repairPodNetwork, checkPodCidrsAssigned } from "../node/repair-pod-network";
import { waitForPods } from "../node/wait-for-pods";
import type { HostContext } from "../operation";
import { loggedStage, type Outcome } from "../stage";
import { type RestoreContext, pollRestoredCluster } from "./restore-context";

const STAGE = "waiting for the worker's pods";
const RETRY_ADVICE = "Then run the command again.";

/**
 * Repairs the worker's pod network, then waits for its pods. The repair is needed if the backup lacks the Node or gives
 * it other pod CIDRs.
 */
export const verifyWorkerPods = loggedStage(
    STAGE,
    ({ timeouts }) => timeouts.ready,
    async (worker: HostContext, restoration: RestoreContext, deadline: Deadline) => {
        // `podNetwork` is set only if the host has kube-router's configuration or leftover routes.
        const repairOutcome =
            worker.hostFacts.podNetwork &&
            (await pollWorkerNode(worker, restoration, deadline, repairOnceCidrsAssigned));
        const failure = await pollWorkerNode(worker, restoration, deadline, waitForPodsOnceReady);
        if (failure !== undefined) throw failure;
        const hasRepairWarning = typeof repairOutcome === "object" && repairOutcome.logLevel === "warning";
        return hasRepairWarning ? repairOutcome : undefined;
    },
);

/** Waits for the worker's Node to register, then repeats `poll` with the current Node until `poll` is done. */
function pollWorkerNode<T>(
    worker: HostContext,
    restoration: RestoreContext,
    deadline: Deadline,
    poll: (host: NodeHealthContext, node: NodeObject, deadline: Deadline) => Promise<PollResult<T>>,
): Promise<T> {
    const nodeName = registeredNodeName(worker.hostFacts);
    const advice = `Check \`kubectl describe node ${nodeName}\` and the log of k0s on ${worker.target.address}. ${RETRY_ADVICE}`;
    return pollRestoredCluster(restoration, { stage: STAGE, advice, deadline }, async (cluster) => {
        const node = await cluster.kube.node(nodeName);
        if (!node) return { pendingReason: `Node ${nodeName} is not registered` };
        const host: NodeHealthContext = {
            ...worker,
            cluster,
            nodeName,
            clusterFacts: { nodes: [] },
            isForDeadNode: false,
            hostOf: () => undefined,
            acceptedDegradedNodes: [],
        };
        return poll(host, node, deadline);
    });
}

async function repairOnceCidrsAssigned(
    host: NodeHealthContext,
    node: NodeObject,
    deadline: Deadline,
): Promise<PollResult<Outcome>> {
    const cidrResult = checkPodCidrsAssigned(node);
    if ("pendingReason" in cidrResult) return cidrResult;
    return { done: await repairPodNetwork(host, node, { stage: STAGE, deadline }) };
}

/** `done` holds the error if the wait for the pods has failed, and undefined if it has succeeded. */
async function waitForPodsOnceReady(
    host: NodeHealthContext,
    node: NodeObject,
    deadline: Deadline,
): Promise<PollResult<Error | undefined>> {
    if (!node.ready && host.inputs.waitFor !== "registered") return { pendingReason: describeNotReady(node) };
    const wait = waitForPods(host, node, { stage: STAGE, deadline, retryAdvice: RETRY_ADVICE });
    // A timeout or command error is returned instead of thrown, so that `pollRestoredCluster` does not retry it. Such
    // errors are final and name their cause.
    const result = wait.then(() => ({ done: undefined }));
    return recover(result, ["timeout", "command-failed"], (error) => ({ done: error }));
}
