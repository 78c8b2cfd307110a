import { hasHeartbeat } from "../../decide/state/liveness";
import { unmanagedWorkers } from "../../decide/state/other-nodes";
import type { ClusterFacts } from "../../model/cluster";
import { parseJoinTokenStatus } from "../../model/worker-group";
import type { Session } from "./session";
import { readStoredOutputs } from "./stored-outputs";

/** Adds the facts that `nodesThatCount` needs, if the cluster has workers that no stack manages. */
export async function withWorkerGroup({ run, inputs, cluster }: Session, facts: ClusterFacts): Promise<ClusterFacts> {
    const group = unmanagedWorkers(facts);
    if (group.length === 0) return facts;
    const runStartedAt = cluster.kube.now() - (performance.now() - run.startedAt);
    const isAnySilent = group.some((node) => !hasHeartbeat(node, facts));
    // Saves a request for each worker while a large cluster is adopted.
    if (inputs.role === "worker" && !isAnySilent) return { ...facts, workerGroup: { runStartedAt } };
    let joinToken = parseJoinTokenStatus(await cluster.kube.clusterAnnotations());
    if (joinToken !== "active" && isAnySilent) {
        // A token from 0.10.0 has no annotation until its next update.
        const stored = await readStoredOutputs(run, inputs.owner, facts.helperController.clusterId);
        if (stored?.some(({ tokenId }) => tokenId !== undefined) === true) joinToken = "active";
    }
    return { ...facts, workerGroup: { joinToken, runStartedAt } };
}
