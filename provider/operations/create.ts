import { withLogins } from "../inputs/controllers";
import type { GivenInputs } from "../model/inputs";
import type { Run } from "../run/run";
import { type HostOperation, newProgress } from "../stages/operation";
import { InitFailure, type NodeOutputs, outputsOf } from "../state/outputs";
import { idOf } from "./add-node";
import { foundHalfMade } from "./found";
import type { Node } from "./session";
import { addAsSuccessor } from "./succession";
import { NoClusterError } from "../cluster/no-helper";
import { bootstrapWith, ticketSpent } from "./bootstrap/first-controller";
import { reportVersion } from "./rolling-upgrade";

/**
 * Makes the host a node of the cluster, or adopts it if it is one already. Throws plainly while nothing was changed;
 * afterwards the failure keeps the resource in state, and the next `update` goes on from there.
 */
export async function create(run: Run, given: GivenInputs): Promise<{ id: string; outs: NodeOutputs }> {
    const inputs = withLogins(given);
    const node: Node = { inputs, run, state: {}, progress: newProgress() };
    const ticket = run.program.ticketOf(inputs.owner);
    const mark = (ticket && (await bootstrapWith(ticket, node))) ?? { token: run.tokens.make() };
    const failed = (operation: HostOperation, error: unknown): unknown => {
        if (!operation.progress.hostChanged) return error;
        const outs = outputsOf(given, foundHalfMade(operation));
        return new InitFailure({ id: idOf(operation), inputs, outs, error });
    };
    const knowledge = { state: mark, isNew: true } as const;
    const { id, found } = await addAsSuccessor({ node, mark, knowledge, remembered: {}, failed }).catch(
        (error: unknown) => {
            throw ticket !== undefined && error instanceof NoClusterError ? ticketSpent(ticket, error) : error;
        },
    );
    return { id, outs: reportVersion(outputsOf(given, found)) };
}
