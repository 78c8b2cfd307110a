/** The last stage of a restore, for each node that runs pods. */
import type { Deadline, PollResult } from "../../basics/deadline";
import { CommandError, TimeoutError } from "../../basics/errors";
import type { ClusterConnection } from "../../cluster/helper";
import { describeNotReady } from "../../decide/state/readiness";
import type { NodeObject } from "../../model/cluster";
import { registeredName } from "../../model/host";
import type { NodeHost } from "../node/node-host";
import { repairPodNetwork, withPodCidrs } from "../node/repair-pod-network";
import { waitForPods } from "../node/wait-for-pods";
import type { Machine } from "../operation";
import { milestone } from "../stage";
import { type Restoration, untilDone } from "./restoration";

const STAGE = "waiting for the worker's pods";
const RETRY = "Then run the command again.";

/**
 * Repairs the worker's pod network, then waits for its pods. The repair is needed if the backup lacks the Node or gives
 * it other pod CIDRs.
 */
export const verifyWorkerPods = milestone(
    STAGE,
    ({ timeouts }) => timeouts.ready,
    async (worker: Machine, restoration: Restoration, deadline: Deadline) => {
        const nodeName = registeredName(worker.hostFacts);
        const hostIn = (cluster: ClusterConnection): NodeHost => ({
            ...worker,
            cluster,
            nodeName,
            clusterFacts: { nodes: [] },
        });
        const advice = `Check \`kubectl describe node ${nodeName}\` and the log of k0s on ${worker.target.address}. ${RETRY}`;
        const withNode = <T>(action: (host: NodeHost, node: NodeObject) => Promise<PollResult<T>>): Promise<T> =>
            untilDone(restoration, { stage: STAGE, advice, deadline }, async (cluster) => {
                const node = await cluster.kube.node(nodeName);
                return node ? action(hostIn(cluster), node) : { seen: `Node ${nodeName} is not registered` };
            });

        const repaired =
            worker.hostFacts.podNetwork &&
            (await withNode(async (host, node) => {
                const assigned = withPodCidrs(node);
                return "seen" in assigned
                    ? assigned
                    : { done: await repairPodNetwork(host, node, { stage: STAGE, deadline }) };
            }));
        const failure = await withNode<Error | undefined>(async (host, node) => {
            if (!node.ready && worker.inputs.waitFor !== "registered") return { seen: describeNotReady(node) };
            return { done: await failureOf(waitForPods(host, node, { stage: STAGE, deadline, retry: RETRY })) };
        });
        if (failure !== undefined) throw failure;
        return typeof repaired === "object" && repaired.from === "warning" ? repaired : undefined;
    },
);

/**
 * Returns a timeout or command error instead of throwing it, so that `untilDone` does not retry it. Such errors are
 * final and name their cause.
 */
async function failureOf(wait: Promise<void>): Promise<Error | undefined> {
    try {
        await wait;
        return undefined;
    } catch (error) {
        if (error instanceof TimeoutError || error instanceof CommandError) return error;
        throw error;
    }
}
