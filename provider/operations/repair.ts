import { ApiError, ConnectionError } from "../basics/errors";
import type { HostOperation } from "../stages/operation";
import type { FoundOutputs } from "../state/outputs";
import { foundReady } from "./found";
import type { Node } from "./session";
import { type NodeUpdate, updateNode } from "../pipelines/update-node";

/** Repairs a node, and applies what the program changed since. */
export async function repair({ run }: Node, operation: HostOperation, plan: NodeUpdate): Promise<FoundOutputs> {
    try {
        await updateNode(operation, plan);
        return await foundReady(operation, run);
    } catch (error) {
        // The helper's own k0s may be restarted meanwhile; through another one, all of this can be done again.
        operation.progress.begun = !(error instanceof ConnectionError || error instanceof ApiError);
        throw error;
    }
}
