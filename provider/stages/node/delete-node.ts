import { adviceToPaste } from "../../basics/message";
import { adviceText } from "../../basics/errors";
import type { Kube } from "../../adapters/kube";
import { type Deadline, waitFor, type PollResult } from "../../basics/deadline";
import { hasHeartbeat } from "../../decide/dead-nodes/liveness";
import { addressesOf, haveCommonAddress } from "../../model/addresses";
import type { NodeObject } from "../../model/cluster";
import { findNodeByName } from "../../model/membership/node-lookup";
import type { HostOperation, Operation } from "../operation";
import { action, loggedStage } from "../stage";
import { warnOfAttachedVolumes } from "./volumes";
import { compareMachineIds } from "../../model/membership/machine-id";

const STAGE = "deleting the Node";
const KEEP_STAGE = "keeping the Node for its volumes";

/** The API server accepts the deletion of a Node that has finalizers, but keeps the Node until they are removed. */
export const deleteNode = loggedStage(
    STAGE,
    ({ timeouts }) => timeouts.leave,
    async (operation: Operation, node: NodeObject, deadline: Deadline) => {
        const { kube } = operation.cluster;
        const { name, uid } = node;
        await warnOfAttachedVolumes(operation, node);
        await kube.deleteNode(name, uid);
        return waitFor<string>({
            stage: STAGE,
            host: operation.inputs.host,
            deadline,
            advice: adviceText([
                "Check the controller that owns the finalizer, or raise `timeouts.leave`.",
                adviceToPaste(
                    "If that controller no longer exists, run:",
                    `kubectl patch node ${name} --type=merge -p '{"metadata":{"finalizers":null}}'`,
                ),
                "Then repeat the Pulumi command to finish the removal.",
            ]),
            timeoutsToRaise: ["timeouts.leave"],
            poll: async () => {
                const current = await kube.node(name);
                if (current?.uid !== uid || current.finalizers === undefined) return { done: name };
                return { pendingReason: `Node ${name} is held by finalizers: ${current.finalizers.join(", ")}` };
            },
        });
    },
);

/**
 * Replaces `deleteNode` if the same machine joins again, and the Node's deletion could delete its volumes. Waits until
 * the Node is NotReady, so that the join cannot mistake the old status for its own.
 */
export const keepNode = loggedStage(
    KEEP_STAGE,
    ({ timeouts }) => timeouts.ready,
    ({ cluster, inputs }: Operation, { name }: NodeObject, deadline: Deadline) =>
        waitFor({ stage: KEEP_STAGE, host: inputs.host, deadline, poll: () => pollNotReady(cluster.kube, name) }),
);

/**
 * Deletes a Node of the same name that an earlier machine left behind. The new kubelet would otherwise inherit its
 * providerID and taints.
 */
export const deleteStaleNode = action(
    async (operation: HostOperation) => {
        const node = findStaleNode(operation);
        if (node === undefined) return;
        operation.log.warn(`deleting Node ${node.name}, which an earlier machine at this address has left behind`);
        await operation.heldLock.assertHeld();
        await deleteNode(operation, node);
    },
    (operation) => (findStaleNode(operation) === undefined ? [] : [STAGE]),
);

function findStaleNode({ clusterFacts, hostFacts, nodeName }: HostOperation): NodeObject | undefined {
    const node = findNodeByName(clusterFacts.nodes, nodeName);
    if (node === undefined) return undefined;
    const isOfOtherMachine = compareMachineIds(node.machineId, hostFacts.machineId) === "other";
    if (!isOfOtherMachine || !haveCommonAddress(node.addresses, addressesOf(hostFacts))) return undefined;
    return hasHeartbeat(node, clusterFacts) ? undefined : node;
}

async function pollNotReady(kube: Kube, name: string): Promise<PollResult<string>> {
    return (await kube.node(name))?.ready === true ? { pendingReason: `Node ${name} is still Ready` } : { done: name };
}
