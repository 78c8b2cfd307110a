import { type Deadline, waitFor } from "../../basics/deadline";
import type { NodeObject } from "../../model/cluster";
import type { Operation } from "../operation";
import { milestone } from "../stage";
import { warnOfAttachedVolumes } from "./volumes";

const STAGE = "deleting the Node";

/** The API server accepts the deletion of a Node that has finalizers, but keeps the Node until they are removed. */
export const deleteNode = milestone(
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
            advice:
                "Check the controller that owns the finalizer, or raise `timeouts.leave`. If that controller no longer exists, run " +
                `\`kubectl patch node ${name} --type=merge -p '{"metadata":{"finalizers":null}}'\`. Then repeat the Pulumi command to finish the removal.`,
            look: async () => {
                const current = await kube.node(name);
                if (current?.uid !== uid || current.finalizers === undefined) return { done: name };
                return { seen: `Node ${name} is held by finalizers: ${current.finalizers.join(", ")}` };
            },
        });
    },
);
