/** The last stage of a restore, for each node that runs pods. */
import type { Deadline, PollResult } from "../../basics/deadline";
import { CommandError, TimeoutError } from "../../basics/errors";
import type { ClusterConnection } from "../../cluster/helper";
import { describeNotReady } from "../../decide/state/readiness";
import type { NodeObject } from "../../model/cluster";
import { registeredNodeName } from "../../model/host";
import type { NodeHealthContext } from "../node/node-host";
import { repairPodNetwork, checkPodCidrsAssigned } from "../node/repair-pod-network";
import { waitForPods } from "../node/wait-for-pods";
import type { HostContext } from "../operation";
import { loggedStage } from "../stage";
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
        const nodeName = registeredNodeName(worker.hostFacts);
        const toNodeHost = (cluster: ClusterConnection): NodeHealthContext => ({
            ...worker,
            cluster,
            nodeName,
            clusterFacts: { nodes: [] },
        });
        const advice = `Check \`kubectl describe node ${nodeName}\` and the log of k0s on ${worker.target.address}. ${RETRY_ADVICE}`;
        const pollWithNode = <T>(
            action: (host: NodeHealthContext, node: NodeObject) => Promise<PollResult<T>>,
        ): Promise<T> =>
            pollRestoredCluster(restoration, { stage: STAGE, advice, deadline }, async (cluster) => {
                const node = await cluster.kube.node(nodeName);
                return node
                    ? action(toNodeHost(cluster), node)
                    : { pendingReason: `Node ${nodeName} is not registered` };
            });

        const repairOutcome =
            worker.hostFacts.podNetwork &&
            (await pollWithNode(async (host, node) => {
                const cidrResult = checkPodCidrsAssigned(node);
                return "pendingReason" in cidrResult
                    ? cidrResult
                    : { done: await repairPodNetwork(host, node, { stage: STAGE, deadline }) };
            }));
        const failure = await pollWithNode<Error | undefined>(async (host, node) => {
            if (!node.ready && worker.inputs.waitFor !== "registered") return { pendingReason: describeNotReady(node) };
            return {
                done: await catchFinalError(
                    waitForPods(host, node, { stage: STAGE, deadline, retryAdvice: RETRY_ADVICE }),
                ),
            };
        });
        if (failure !== undefined) throw failure;
        return typeof repairOutcome === "object" && repairOutcome.logLevel === "warning" ? repairOutcome : undefined;
    },
);

/**
 * Returns a timeout or command error instead of throwing it, so that `pollRestoredCluster` does not retry it. Such
 * errors are final and name their cause.
 */
async function catchFinalError(wait: Promise<void>): Promise<Error | undefined> {
    try {
        await wait;
        return undefined;
    } catch (error) {
        if (error instanceof TimeoutError || error instanceof CommandError) return error;
        throw error;
    }
}
