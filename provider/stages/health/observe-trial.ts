import { PORTS } from "../../adapters/k0s/paths";
import { bestEffort } from "../../basics/best-effort";
import { Deadline } from "../../basics/deadline";
import { renewTimesOf } from "../../cluster/heartbeats";
import { findLostWorkers, withoutAbsentPods } from "../../decide/settings/absent-nodes";
import { type ClusterObservation, clusterHealthOf } from "../../decide/settings/cluster-checks";
import { nodesThatCount, unmanagedWorkers } from "../../decide/health/other-nodes";
import type { NodeObject } from "../../model/cluster";
import { filterHealth } from "../../model/checks/health";
import { OWNER_ANNOTATION } from "../../model/membership/node-identity";
import { PROBE_TIMEOUT } from "../checks/check-reachability";
import type { Operation } from "../operation";
import { type ObservationScope, observeCluster } from "./observe-cluster";

/** `lostNames` collects the Nodes whose loss has been warned of. */
export type TrialScope = ObservationScope & { readonly lostNames: Set<string> };

/**
 * Observes the cluster without the Nodes that do not count. Before the change, `tolerated` is not known yet. All Leases
 * are then kept, so that the baseline records which Nodes were silent already.
 */
export async function observeTrial(
    operation: Operation,
    { tolerated, lostNames, ...scope }: TrialScope & { readonly tolerated?: readonly string[] },
): Promise<ClusterObservation> {
    const { cluster, clusterFacts } = operation;
    const { kube } = cluster;
    const { heartbeats, ...observed } = await observeCluster(cluster, scope);
    // Every living managed Node counts, and a Node that has joined since can only hold up a rollout.
    const health = clusterHealthOf(observed);
    const isHealthy = Object.values(health).every(({ status }) => status === "ok");
    if (isHealthy && unmanagedWorkers(clusterFacts).length === 0) return observed;
    const nodes = await kube.nodes();
    const { checkedHeartbeats: _, ...planned } = clusterFacts;
    const current = { ...planned, nodes, heartbeats: renewTimesOf(heartbeats), now: observed.now };
    const aliveBefore = scope.nodeNames.filter((name) => tolerated?.includes(`Node/${name}`) === false);
    const counted = new Set(nodesThatCount(current, "update", aliveBefore));
    const lost = tolerated && findLostWorkers({ ...current, nodes: [...counted] }, aliveBefore, observed.rollouts);
    for (const node of lost?.filter(({ name }) => health[`Node/${name}`]?.status === "failing") ?? [])
        if (tolerated?.includes(`Node/${node.name}`) || (await confirmLoss(operation, node, lostNames)))
            counted.delete(node);
    const lookups = filterHealth(observed.lookups, (check) => [...counted].some(({ name }) => check === `DNS/${name}`));
    const ignored = nodes.filter((node) => !counted.has(node));
    const ignoredChecks = new Set(tolerated && ignored.map(({ name }) => `Node/${name}`));
    const leases = Object.fromEntries(Object.entries(observed.leases).filter(([check]) => !ignoredChecks.has(check)));
    const notReady = ignored.filter(({ ready }) => !ready);
    if (notReady.length === 0) return { ...observed, leases, lookups };
    const [daemonSets, pods] = await Promise.all([kube.system.daemonSets(), kube.system.podsByNode()]);
    const absent = { nodes: notReady, daemonSets, pods: notReady.flatMap(({ name }) => pods.get(name) ?? []) };
    const rollouts = observed.rollouts.map((rollout) => withoutAbsentPods(rollout, absent));
    return { ...observed, leases, lookups, rollouts };
}

/** A host whose kubelet is cut off still responds. A firewall may hide it from the controllers, but not from SSH. */
async function confirmLoss(
    { cluster, peers, log }: Operation,
    node: NodeObject,
    warned: Set<string>,
): Promise<boolean> {
    const [address = node.name] = node.addresses;
    const probe = cluster.helperController.probePort(address, PORTS.kubelet, Deadline.after(PROBE_TIMEOUT));
    if ((await bestEffort(probe)) !== "blocked") return false;
    if (!(await peers.isWorkerUnreachable(node.annotations[OWNER_ANNOTATION]))) return false;
    if (!warned.has(node.name))
        log.warn(`${node.name} has gone silent and its machine does not respond, so the checks continue without it`);
    warned.add(node.name);
    return true;
}
