/**
 * A restored backup contains the Kubernetes objects of the old cluster. If a backup of c1, c2 and c3 is restored on c1,
 * the cluster has one controller but still has the objects of three. This file finds the stale Nodes, and the stale
 * EtcdMembers and ControlNodes (k0s's custom resources for each controller).
 */
import { addressesOf, haveCommonAddress } from "../../model/addresses";
import type { ClusterFacts, EtcdMemberObject, NodeObject } from "../../model/cluster";
import { registeredNodeName } from "../../model/host";
import { controllerObjectName, OWNER_ANNOTATION } from "../host/names";
import type { ReachableNode, RestorePlan } from "./plan-restore";
import { isNodeOf } from "../identity/scenario";
import { hasControllerKubelet } from "../../model/membership/node-identity";
import { compareMachineIds } from "../../model/membership/machine-id";

export interface StaleObjects extends Pick<ClusterFacts, "nodes" | "etcdMembers" | "controlNodes"> {
    /** The restored controller's EtcdMember; undefined until k0s has written its new member ID. */
    readonly restoredEtcdMember: EtcdMemberObject | undefined;
    /** The worker Nodes that are kept although the restore did not reach them. They may belong to another stack. */
    readonly unreachedWorkers: string[];
}

/**
 * Finds the old controllers' objects. `cluster` was read through the restored controller, so `cluster.helperController`
 * and `plan.target` both describe that controller.
 */
export function findStaleObjects(cluster: ClusterFacts, plan: RestorePlan): StaleObjects {
    const { host } = plan.target;
    // `plan.workers` are the workers that stay in the cluster.
    const keptWorkerNames = plan.workers.map((worker) => registeredNodeName(worker.host));
    // An interrupted restore may already have started the controller's kubelet. The Node that this kubelet registered
    // must stay. That Node has no owner annotation, because no Pulumi resource has adopted it yet.
    const isRestoredControllerNode = ({ name, machineId, annotations }: NodeObject): boolean =>
        plan.progress !== "none" &&
        name === plan.nodeName &&
        compareMachineIds(machineId, host.machineId) !== "other" &&
        !(OWNER_ANNOTATION in annotations);
    const possiblyStaleNodes = cluster.nodes.filter(
        (node) => !keptWorkerNames.includes(node.name) && !isRestoredControllerNode(node),
    );
    // A worker's Node at a former controller's address stays: that worker may have been given the address since.
    const staleControllerNodes = possiblyStaleNodes.filter(
        (node) =>
            hasControllerKubelet(node) ||
            node.name === plan.nodeName ||
            haveCommonAddress(node.addresses, addressesOf(host)),
    );
    const restoredEtcdMember = cluster.etcdMembers.find(
        ({ memberId }) => memberId === cluster.helperController.memberId,
    );
    // A later step of the restore deletes the Nodes of workers that must be reset or that no longer have k0s.
    const nodesDeletedLater = [...plan.resetWorkers, ...plan.blankWorkers].flatMap((worker) =>
        findStaleWorkerNodes(possiblyStaleNodes, worker, plan),
    );
    return {
        restoredEtcdMember,
        nodes: staleControllerNodes,
        etcdMembers: cluster.etcdMembers.filter((object) => object !== restoredEtcdMember),
        controlNodes: cluster.controlNodes.filter(
            ({ name }) => ![controllerObjectName(host), plan.nodeName].includes(name),
        ),
        unreachedWorkers: possiblyStaleNodes
            .filter((node) => !staleControllerNodes.includes(node) && !nodesDeletedLater.includes(node))
            .map(({ name }) => name),
    };
}

/**
 * Finds the stale Nodes of a worker's host. Addresses are compared too, because a reinstalled host has nothing else in
 * common with its former Node.
 */
export function findStaleWorkerNodes(
    nodes: readonly NodeObject[],
    { host, addresses }: ReachableNode,
    plan: RestorePlan,
): NodeObject[] {
    const keptNodeNames = [plan.nodeName, ...plan.workers.map((worker) => registeredNodeName(worker.host))];
    return nodes.filter(
        (node) =>
            !keptNodeNames.includes(node.name) &&
            (isNodeOf(host, node) || haveCommonAddress(node.addresses, addresses)),
    );
}
