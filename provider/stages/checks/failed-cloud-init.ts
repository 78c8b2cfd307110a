/**
 * A machine whose cloud-init has failed may lack its disks, mounts or packages, and still pass every health check. No
 * healthy node is erased for it, unless that node's own cloud-init has failed too (safety.md 31).
 */
import { bestEffort, checkOrWarn } from "../../basics/best-effort";
import { findNodeAndMember, isServing } from "../../decide/dead-nodes/dead-nodes";
import { refuseAfterCloudInitFailed } from "../../decide/join/cloud-init";
import { toRefusedError } from "../../decide/plans/refusal";
import { findPredecessors } from "../../decide/workloads/successors";
import type { Handover } from "../../model/drains/handover";
import { findNodeByName } from "../../model/membership/node-lookup";
import { isHealthWaived } from "../node/node-host";
import type { HostOperation, Operation } from "../operation";
import { onlyIf, stage } from "../stage";
import { CHECK_SECONDS } from "../timing";
import { type JoinedSuccessor, listJoinedSuccessors } from "../undeclared/check-successors";
import { takersOf } from "../workloads/leaving-nodes";

const STAGE = "checking cloud-init";

/** Refuses the join. A predecessor whose host this run cannot read yet is left to `checkCloudInitOfSuccessors`. */
export const checkCloudInitOfJoiner = onlyIf(
    (operation: HostOperation) =>
        operation.hostFacts.hasCloudInitFailed === true && !operation.isForDeadNode && !isHealthWaived(operation),
    stage(STAGE, CHECK_SECONDS, async (operation: HostOperation) => {
        const { acceptedDegradedNodes, clusterFacts, departures, inputs, kind, peers } = operation;
        const predecessors = findPredecessors(kind, inputs.owner, clusterFacts, departures());
        for (const old of predecessors.filter((candidate) => isServing(candidate, clusterFacts))) {
            const { node, member } = findNodeAndMember(old, clusterFacts);
            const peer = node && peers.findNode(node);
            const host = member ? await peers.openMember(member) : peer && (await bestEffort(peer.open()));
            if (host === undefined || host.hostFacts.hasCloudInitFailed === true) continue;
            const refusal = refuseAfterCloudInitFailed([inputs.host], old.nodeName, acceptedDegradedNodes);
            throw toRefusedError(refusal, inputs.host);
        }
    }),
);

/**
 * Refuses the removal if cloud-init has failed on one of the node's successors. Without any, it must have failed on all
 * nodes that take over, as when an earlier run added them. A node that is older than this one was not added for it.
 */
export async function checkCloudInitOfSuccessors(operation: Operation, handover: Handover): Promise<void> {
    const { acceptedDegradedNodes, clusterFacts, inputs, nodeName, peers } = operation;
    const isByTakers = handover.kind !== "replacement" && findNodeByName(clusterFacts.nodes, nodeName) !== undefined;
    const successors = isByTakers
        ? takersOf(operation, clusterFacts.nodes).map((node) => ({ name: node.name, peer: peers.findNode(node) }))
        : listJoinedSuccessors(operation, handover);
    const failedNames: string[] = [];
    for (const successor of successors) {
        if (await isNewAndFailed(operation, successor)) failedNames.push(successor.name);
        else if (isByTakers) return;
    }
    if (failedNames.length > 0)
        throw toRefusedError(refuseAfterCloudInitFailed(failedNames, nodeName, acceptedDegradedNodes), inputs.host);
}

async function isNewAndFailed(
    operation: Operation,
    { name, peer }: Pick<JoinedSuccessor, "name" | "peer">,
): Promise<boolean> {
    const { clusterFacts, log, nodeName, peers } = operation;
    const objects = [...clusterFacts.nodes, ...clusterFacts.controlNodes];
    const joinedAt = (one: string): number => objects.find((object) => object.name === one)?.createdAt ?? 0;
    if (peer === undefined || joinedAt(name) <= joinedAt(nodeName)) return false;
    if (isHealthWaived({ ...operation, nodeName: name, inputs: peer.inputs })) return false;
    const hasFailed = peers.hasCloudInitFailed(peer, findNodeByName(clusterFacts.nodes, name));
    return (await checkOrWarn(log, `cloud-init on ${name}`, hasFailed)) === true;
}
