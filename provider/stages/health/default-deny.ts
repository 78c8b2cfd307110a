/**
 * After w2 joins, a health check connects from w2's host to a test pod on w2. This check is `HEALTH_CHECK.local`. A
 * failure can mean that w2's network is broken. It can also mean that the CNI is default-deny, and drops all traffic
 * that no network policy allows.
 *
 * To distinguish the two causes, this file repeats the check on existing nodes. If w1 cannot reach its own test pod
 * either, the failure must not count against w2.
 */
import { bestEffort } from "../../basics/best-effort";
import { OWNER_ANNOTATION } from "../../decide/host/names";
import type { NodeObject } from "../../model/cluster";
import { HEALTH_CHECK } from "../../model/checks/health";
import type { NodeHealthContext, PodWaitOptions } from "../node/node-host";
import { measureNetwork } from "./measure";
import { isInService, MAX_SOURCE_HOSTS, findSourceHost } from "./traffic";

/**
 * Tests up to `MAX_SOURCE_HOSTS` nodes other than the new node, `host`. Returns true if at least one node fails the
 * check and none passes.
 */
export async function isDefaultDenyNetwork(host: NodeHealthContext, wait: PodWaitOptions): Promise<boolean> {
    const statuses: (string | undefined)[] = [];
    for (const node of listEstablishedNodes(host)) {
        // The check runs on the node's host, so it requires SSH access to that host.
        const target = findSourceHost(host, node);
        if (target === undefined) continue;
        // The empty list of Nodes makes `measureNetwork` skip its tests of pod traffic between nodes.
        const nodeWithoutPeers = { ...host, nodeName: node.name, target, clusterFacts: { nodes: [] } };
        const health = await bestEffort(measureNetwork(nodeWithoutPeers, node, wait));
        const status = health?.[HEALTH_CHECK.local]?.status;
        if (status === "ok") return false;
        statuses.push(status);
        if (statuses.length === MAX_SOURCE_HOSTS) break;
    }
    return statuses.includes("failing");
}

/**
 * The Nodes to compare a new node with. Skips those with an unfinished join, because they may have the same fault. A Node
 * gets the owner annotation once it has joined. The helper controller needs no annotation: it is the existing controller
 * through which this operation accesses the cluster.
 */
export function listEstablishedNodes({ cluster, clusterFacts, nodeName }: NodeHealthContext): NodeObject[] {
    return clusterFacts.nodes
        .filter((node) => node.name === cluster.helperControllerFacts.nodeName || OWNER_ANNOTATION in node.annotations)
        .filter((node) => node.name !== nodeName && isInService(node));
}
