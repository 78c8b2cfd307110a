import { addressesOf, shareAddress } from "../../model/addresses";
import type { ClusterFacts, EtcdMemberObject, NodeObject } from "../../model/cluster";
import { registeredName } from "../../model/host";
import type { BackupFacts } from "../../model/restore";
import { objectNameOf, OWNER_ANNOTATION } from "../host/names";
import { formerAddresses, type ProbedNode, type RestorePlan } from "../plans/plan-restore";
import { isNodeOf } from "./scenario";

const CONTROL_PLANE_LABEL = "node-role.kubernetes.io/control-plane";

export interface StaleObjects extends Pick<ClusterFacts, "nodes" | "etcdMembers" | "controlNodes"> {
    /** The restored controller's EtcdMember; undefined until k0s has written its new member ID. */
    readonly own: EtcdMemberObject | undefined;
    /** Names of the worker Nodes that stay although the restore did not reach them. They may belong to another stack. */
    readonly unreached: string[];
}

/** The objects in a restored cluster that describe machines which it no longer has. */
export function staleAfterRestore(cluster: ClusterFacts, plan: RestorePlan, backup: BackupFacts): StaleObjects {
    const { host } = plan.target;
    const workers = plan.workers.map((worker) => registeredName(worker.host));
    const former = [
        ...formerAddresses(plan).flat(),
        ...backup.members.map(({ address }) => address),
        ...addressesOf(host),
    ];
    // An interrupted run may have started the controller's kubelet already.
    const isOwn = ({ name, machineId, annotations }: NodeObject): boolean =>
        plan.progress !== "none" &&
        name === plan.nodeName &&
        machineId === host.machineId &&
        !(OWNER_ANNOTATION in annotations);
    const others = cluster.nodes.filter((node) => !workers.includes(node.name) && !isOwn(node));
    const nodes = others.filter(
        ({ name, labels, addresses }) =>
            CONTROL_PLANE_LABEL in labels || name === plan.nodeName || shareAddress(addresses, former),
    );
    const own = cluster.etcdMembers.find(({ memberId }) => memberId === cluster.helper.memberId);
    const deletedLater = [...plan.resetWorkers, ...plan.blankWorkers].flatMap((one) =>
        nodesOfWorker(others, one, plan),
    );
    return {
        own,
        nodes,
        etcdMembers: cluster.etcdMembers.filter((object) => object !== own),
        controlNodes: cluster.controlNodes.filter(({ name }) => ![objectNameOf(host), plan.nodeName].includes(name)),
        unreached: others
            .filter((node) => !nodes.includes(node) && !deletedLater.includes(node))
            .map(({ name }) => name),
    };
}

/**
 * Finds the stale Nodes of a worker's host. Addresses are compared too, because a reinstalled host has nothing else in
 * common with its former Node.
 */
export function nodesOfWorker(
    nodes: readonly NodeObject[],
    { host, addresses }: ProbedNode,
    plan: RestorePlan,
): NodeObject[] {
    const staying = [plan.nodeName, ...plan.workers.map((worker) => registeredName(worker.host))];
    return nodes.filter(
        (node) => !staying.includes(node.name) && (isNodeOf(host, node) || shareAddress(node.addresses, addresses)),
    );
}
