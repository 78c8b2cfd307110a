import { MkeError } from "../basics/errors";
import { withLogins } from "../inputs/controllers";
import type { GivenInputs } from "../model/inputs";
import type { Run } from "../run/run";
import { type HostOperation, newProgress } from "../stages/operation";
import { InitFailure, type NodeOutputs, outputsOf } from "../state/outputs";
import { type Added, idOf } from "./add-node";
import { foundHalfMade } from "./found";
import { Prefetch } from "./prefetch";
import type { Node } from "./session";
import { reconcile } from "./reconcile/loop";
import { additionAfterDead } from "./succession";
import { bootstrapWith } from "./bootstrap/first-controller";
import { explainNotBootstrapped } from "./bootstrap/not-bootstrapped";
import { retireOldControllers } from "./retire-controllers";
import { reportVersion } from "./rolling-upgrade";

const REMOVED_FIRST =
    "This run has already removed the resource's previous node, so it stays out of the cluster until it has joined.";

/**
 * Makes the host a node of the cluster, or adopts it if it is one already. Throws plainly while nothing was changed;
 * afterwards the failure keeps the resource in state, and the next `update` goes on from there.
 */
export async function create(run: Run, given: GivenInputs): Promise<{ id: string; outs: NodeOutputs }> {
    const inputs = run.program.withRoomToReplace(withLogins(given));
    await retireOldControllers(run, inputs);
    const node: Node = { inputs, run, state: {}, progress: newProgress() };
    const { id, found } = await run.inFlight
        .track(node, "add", () => Prefetch.during(node, (prefetch) => add(node, given, prefetch)))
        .catch((error: unknown) => {
            throw error instanceof MkeError && run.turns.hasRemoved(given.owner)
                ? error.advising(REMOVED_FIRST)
                : error;
        });
    return { id, outs: reportVersion(outputsOf(given, found)) };
}

async function add(node: Node, given: GivenInputs, prefetch: Prefetch): Promise<Added> {
    const { inputs, run } = node;
    const ticket = run.program.ticketOf(inputs.owner);
    const mark = (ticket && (await bootstrapWith(ticket, node, prefetch))) ?? { token: run.tokens.make() };
    const failed = (operation: HostOperation, error: unknown): unknown => {
        if (!operation.progress.hostChanged) return error;
        const outs = outputsOf(given, foundHalfMade(operation));
        return new InitFailure({ id: idOf(operation), inputs: withLogins(given), outs, error });
    };
    const knowledge = { state: mark, isNew: true } as const;
    const task = additionAfterDead({ node, mark, knowledge, remembered: {}, failed, prefetch });
    return reconcile(node, task).catch((error: unknown) => {
        throw ticket === undefined ? error : explainNotBootstrapped(ticket, inputs, error);
    });
}
