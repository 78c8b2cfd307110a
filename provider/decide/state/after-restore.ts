import { addressesOf, haveCommonAddress } from "../../model/addresses";
import type { ClusterFacts, EtcdMemberObject, NodeObject } from "../../model/cluster";
import { registeredNodeName } from "../../model/host";
import type { BackupFacts } from "../../model/restore";
import { controllerObjectName, OWNER_ANNOTATION } from "../host/names";
import { formerControllerAddresses, type ProbedNode, type RestorePlan } from "../plans/plan-restore";
import { isNodeOf } from "./scenario";

const CONTROL_PLANE_LABEL = "node-role.kubernetes.io/control-plane";

export interface StaleObjects extends Pick<ClusterFacts, "nodes" | "etcdMembers" | "controlNodes"> {
    /** The restored controller's EtcdMember; undefined until k0s has written its new member ID. */
    readonly restoredEtcdMember: EtcdMemberObject | undefined;
    /** The worker Nodes that are kept although the restore did not reach them. They may belong to another stack. */
    readonly unreachedWorkers: string[];
}

/** The objects in a restored cluster that describe machines which it no longer has. */
export function findStaleObjects(cluster: ClusterFacts, plan: RestorePlan, backup: BackupFacts): StaleObjects {
    const { host } = plan.target;
    const workerNames = plan.workers.map((worker) => registeredNodeName(worker.host));
    const staleAddresses = [
        ...formerControllerAddresses(plan).flat(),
        ...backup.members.map(({ address }) => address),
        ...addressesOf(host),
    ];
    // An interrupted run may have started the controller's kubelet already.
    const isRestoredControllerNode = ({ name, machineId, annotations }: NodeObject): boolean =>
        plan.progress !== "none" &&
        name === plan.nodeName &&
        machineId === host.machineId &&
        !(OWNER_ANNOTATION in annotations);
    const otherNodes = cluster.nodes.filter(
        (node) => !workerNames.includes(node.name) && !isRestoredControllerNode(node),
    );
    const nodes = otherNodes.filter(
        ({ name, labels, addresses }) =>
            CONTROL_PLANE_LABEL in labels || name === plan.nodeName || haveCommonAddress(addresses, staleAddresses),
    );
    const restoredEtcdMember = cluster.etcdMembers.find(({ memberId }) => memberId === cluster.helper.memberId);
    const nodesDeletedLater = [...plan.resetWorkers, ...plan.blankWorkers].flatMap((worker) =>
        findStaleWorkerNodes(otherNodes, worker, plan),
    );
    return {
        restoredEtcdMember,
        nodes,
        etcdMembers: cluster.etcdMembers.filter((object) => object !== restoredEtcdMember),
        controlNodes: cluster.controlNodes.filter(
            ({ name }) => ![controllerObjectName(host), plan.nodeName].includes(name),
        ),
        unreachedWorkers: otherNodes
            .filter((node) => !nodes.includes(node) && !nodesDeletedLater.includes(node))
            .map(({ name }) => name),
    };
}

/**
 * Finds the stale Nodes of a worker's host. Addresses are compared too, because a reinstalled host has nothing else in
 * common with its former Node.
 */
export function findStaleWorkerNodes(
    nodes: readonly NodeObject[],
    { host, addresses }: ProbedNode,
    plan: RestorePlan,
): NodeObject[] {
    const keptNodeNames = [plan.nodeName, ...plan.workers.map((worker) => registeredNodeName(worker.host))];
    return nodes.filter(
        (node) =>
            !keptNodeNames.includes(node.name) &&
            (isNodeOf(host, node) || haveCommonAddress(node.addresses, addresses)),
    );
}
