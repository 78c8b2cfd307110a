import { renewTimesOf } from "../../cluster/heartbeats";
import { withoutAbsentPods } from "../../decide/settings/absent-nodes";
import type { ClusterObservation } from "../../decide/settings/cluster-checks";
import { nodesThatCount, unmanagedWorkers } from "../../decide/state/other-nodes";
import type { Operation } from "../operation";
import { type ObservationScope, observeCluster } from "./observe-cluster";

/**
 * Observes the cluster without the Nodes that do not count. Before the change, `tolerated` is not known yet. All Leases
 * are then kept, so that the baseline records which Nodes were silent already.
 */
export async function observeTrial(
    { cluster, clusterFacts }: Operation,
    { tolerated, ...scope }: ObservationScope & { readonly tolerated?: readonly string[] },
): Promise<ClusterObservation> {
    const { kube } = cluster;
    const { heartbeats, ...observed } = await observeCluster(cluster, scope);
    // Every managed Node counts, and a Node that has joined since can only hold up a rollout.
    const isRolledOut = observed.rollouts.every(({ waitsFor }) => waitsFor === undefined);
    if (isRolledOut && unmanagedWorkers(clusterFacts).length === 0) return observed;
    const nodes = await kube.nodes();
    const { checkedHeartbeats: _, ...planned } = clusterFacts;
    const current = { ...planned, nodes, heartbeats: renewTimesOf(heartbeats), now: observed.now };
    const aliveBefore = scope.nodeNames.filter((name) => tolerated?.includes(`Node/${name}`) === false);
    const counted = new Set(nodesThatCount(current, "update", aliveBefore));
    const ignored = nodes.filter((node) => !counted.has(node));
    const ignoredChecks = new Set(tolerated && ignored.map(({ name }) => `Node/${name}`));
    const leases = Object.fromEntries(Object.entries(observed.leases).filter(([check]) => !ignoredChecks.has(check)));
    const notReady = ignored.filter(({ ready }) => !ready);
    if (notReady.length === 0) return { ...observed, leases };
    const [daemonSets, pods] = await Promise.all([kube.system.daemonSets(), kube.system.podsByNode()]);
    const absent = { nodes: notReady, daemonSets, pods: notReady.flatMap(({ name }) => pods.get(name) ?? []) };
    return { ...observed, leases, rollouts: observed.rollouts.map((rollout) => withoutAbsentPods(rollout, absent)) };
}
