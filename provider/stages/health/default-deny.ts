/**
 * Distinguishes a new node's broken network from a default-deny CNI, which drops all traffic to a pod unless a network
 * policy allows it.
 */
import { bestEffort } from "../../basics/best-effort";
import { OWNER_ANNOTATION } from "../../decide/host/names";
import { HEALTH_CHECK } from "../../model/health";
import type { NodeHealthContext, PodWaitOptions } from "../node/node-host";
import { measureNetwork } from "./measure";
import { isInService, MAX_SOURCE_HOSTS, findSourceHost } from "./traffic";

/**
 * Called if a new node cannot reach a test pod on its own Node. Returns true if existing nodes fail the same test.
 * Nodes with an unfinished join are not tested, because they may have the same fault as the new node.
 */
export async function isDefaultDenyNetwork(host: NodeHealthContext, wait: PodWaitOptions): Promise<boolean> {
    const { cluster, clusterFacts, nodeName } = host;
    const joinedNodes = clusterFacts.nodes.filter(
        (node) => node.name === cluster.helperControllerFacts.nodeName || OWNER_ANNOTATION in node.annotations,
    );
    const statuses: (string | undefined)[] = [];
    for (const node of joinedNodes) {
        const target = node.name !== nodeName && isInService(node) ? findSourceHost(host, node) : undefined;
        if (target === undefined) continue;
        const nodeWithoutPeers = { cluster, nodeName: node.name, target, clusterFacts: { nodes: [] } };
        const status = (await bestEffort(measureNetwork(nodeWithoutPeers, node, wait)))?.[HEALTH_CHECK.local]?.status;
        if (status === "ok") return false;
        if (statuses.push(status) === MAX_SOURCE_HOSTS) break;
    }
    return statuses.includes("failing");
}
