import { isDeepStrictEqual } from "node:util";
import { Deadline } from "../basics/deadline";
import { HostKeyError, MkeError } from "../basics/errors";
import type { NodeInputs } from "../model/inputs";
import { withLogin } from "../run/permissions";
import { probePaths } from "./layout";
import { glanceSeconds, logOf, type Node, openTarget } from "./session";

/**
 * The program has no credentials for a host that it has dropped, and the stored ones may have been rotated in the same change. If they
 * fail, this tries those of the node's siblings. They are sent only to a host that shows the stored host key.
 */
export async function withWorkingLogin(node: Pick<Node, "inputs" | "state" | "run">): Promise<NodeInputs> {
    const { inputs, state, run } = node;
    const { hostKey = state.hostKey, ...stored } = inputs.connection;
    const shared = run.declarations.siblingConnection(inputs);
    if (shared === undefined || hostKey === undefined || isDeepStrictEqual(shared, stored)) return inputs;
    const current = withLogin(inputs, shared);
    const failure = await loginFailure(node);
    if (failure === undefined || failure instanceof HostKeyError) return inputs;
    if ((await loginFailure({ inputs: current, state })) !== undefined) return inputs;
    logOf(inputs).line("the stored connection settings no longer work; using those of the program's other nodes");
    return current;
}

async function loginFailure(node: Pick<Node, "inputs" | "state">): Promise<MkeError | undefined> {
    try {
        await openTarget(node).probe(probePaths(node.inputs), Deadline.afterSeconds(glanceSeconds(node.inputs)));
        return undefined;
    } catch (error) {
        if (error instanceof MkeError) return error;
        throw error;
    }
}
