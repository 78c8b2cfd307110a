import { externalServerOf } from "../../adapters/k0s/api-address";
import { readFormerAddresses } from "../../adapters/k0s/former-addresses";
import { mayDeleteAddress } from "../../decide/settings/address-change";
import { hasHeartbeat } from "../../decide/dead-nodes/liveness";
import { unmanagedWorkers } from "../../decide/health/other-nodes";
import type { ClusterFacts, NodeObject } from "../../model/cluster";
import { isSameServer } from "../../model/addresses";
import type { RawObject } from "../../model/raw-object";
import { parseJoinTokenStatus } from "../../model/membership/worker-group";
import type { Session } from "./session";
import { readStoredOutputs, readStoredResources } from "./stored-outputs";

/** The nodes of a refresh share one snapshot. Searching it for each of them would take quadratic time. */
const groupsBySnapshot = new WeakMap<ClusterFacts, readonly NodeObject[]>();

/** Adds the facts that `nodesThatCount` needs, if the cluster has workers that no stack manages. */
export async function withWorkerGroup({ run, inputs, cluster }: Session, facts: ClusterFacts): Promise<ClusterFacts> {
    const group = groupsBySnapshot.getOrInsertComputed(facts, () => unmanagedWorkers(facts));
    if (group.length === 0) return facts;
    const runStartedAt = cluster.kube.now() - (performance.now() - run.startedAt);
    const isAnySilent = group.some((node) => !hasHeartbeat(node, facts));
    // Saves a request for each worker while a large cluster is adopted.
    if (inputs.role === "worker" && !isAnySilent) return { ...facts, workerGroup: { runStartedAt } };
    const readTokens = async (): Promise<RawObject[]> => {
        const stored = await readStoredOutputs(run, inputs.owner, facts.helperController.clusterId);
        return stored?.filter(({ tokenId }) => tokenId !== undefined) ?? [];
    };
    let joinToken = parseJoinTokenStatus(await cluster.kube.clusterAnnotations());
    // A token from 0.10.0 has no annotation until its next update.
    if (joinToken !== "active" && isAnySilent && (await readTokens()).length > 0) joinToken = "active";
    const declared = externalServerOf(inputs.k0sConfig);
    const isRevert = readFormerAddresses(cluster.config).some((former) => isSameServer(former, declared));
    const joinAddresses = isRevert ? (await readTokens()).map(({ joinAddress }) => String(joinAddress)) : [];
    const current = inputs.role === "worker" ? undefined : externalServerOf(cluster.config);
    const resources = current && (await readStoredResources(run, inputs.owner));
    const isAddressManagedElsewhere =
        current !== undefined && resources !== undefined && !mayDeleteAddress(resources, current.host);
    return { ...facts, workerGroup: { joinToken, joinAddresses, isAddressManagedElsewhere, runStartedAt } };
}
