/**
 * Distinguishes a new node's broken network from a default-deny CNI, which drops all traffic to a pod unless a network
 * policy allows it.
 */
import { optional } from "../../basics/optional";
import { OWNER_ANNOTATION } from "../../decide/host/names";
import { CHECK } from "../../model/health";
import type { NodeHost, PodWait } from "../node/node-host";
import { measureNetwork } from "./measure";
import { isInService, MAX_WITNESSES, witnessFor } from "./traffic";

/**
 * Called if a new node cannot reach a test pod on its own Node. Returns true if existing nodes fail the same test.
 * Nodes with an unfinished join are not tested, because they may have the same fault as the new node.
 */
export async function deniesByDefault(host: NodeHost, wait: PodWait): Promise<boolean> {
    const { cluster, clusterFacts, nodeName } = host;
    const established = clusterFacts.nodes.filter(
        (node) => node.name === cluster.helperFacts.nodeName || OWNER_ANNOTATION in node.annotations,
    );
    const statuses: (string | undefined)[] = [];
    for (const node of established) {
        const target = node.name !== nodeName && isInService(node) ? witnessFor(host, node) : undefined;
        if (target === undefined) continue;
        const alone = { cluster, nodeName: node.name, target, clusterFacts: { nodes: [] } };
        const status = (await optional(measureNetwork(alone, node, wait)))?.[CHECK.local]?.status;
        if (status === "ok") return false;
        if (statuses.push(status) === MAX_WITNESSES) break;
    }
    return statuses.includes("failing");
}
