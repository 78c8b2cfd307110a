/**
 * Handles `deleteBeforeReplace`, which removes a node before its successor (the resource's new node) joins. Such
 * replacements are queued: a node's `Turn` lasts from its removal until its successor has joined (safety.md 32).
 */
import { refusedBy } from "../../decide/plans/refusal";
import { checkRunGuards } from "../../decide/plans/run-guards";
import { withLogins } from "../../inputs/controllers";
import type { GivenInputs, NodeInputs } from "../../model/inputs";
import { unavailableLimit } from "../../model/pool";
import type { Turn } from "../../run/replacement-turns";
import type { Run } from "../../run/run";
import type { NodeOutputs } from "../../state/outputs";
import { gatherSharedFacts } from "../reconcile/facts";
import { newNode, withSession } from "../reconcile/session";
import { logOf } from "../reconcile/target";
import { checkSuccessor, runsWorkloadsNow, mayBeInService, wasDrained } from "./check-successor";
import { deleteInRun } from "./delete-in-run";

/**
 * Called from `diff` during `pulumi up`, to fail there rather than in `delete`. With `--continue-on-error`, Pulumi
 * hangs if the delete of such a replacement fails, whereas an error from `diff` ends the run. So the successor is
 * checked here, and the last node of a component waits here until the replacement queue has room for it.
 */
export async function prepareReplacement(run: Run, old: NodeOutputs): Promise<void> {
    const turn = await checkedTurn(run, old);
    if (turn?.limit !== undefined && run.program.isLastOfComponent(old)) await run.turns.awaitRoom(turn);
    if (run.failures.all.length === 0) return;
    const node = newNode(run, run.removalInputs(old), old);
    const { cluster } = await withSession(node, (session) => gatherSharedFacts(session, "remove"));
    const refusal = checkRunGuards(deleteInRun(run, old), { host: undefined, cluster, isLast: false });
    if (refusal !== undefined) throw refusedBy(refusal, old.host);
}

/**
 * Runs a removal. In a `deleteBeforeReplace` replacement, first checks that the successor can join, and waits in the
 * replacement queue.
 */
export async function beforeSuccessor(run: Run, old: NodeOutputs, removal: () => Promise<void>): Promise<void> {
    if (run.program.deletedFirst(old) === undefined) run.program.cascades.noteOrdinaryDelete();
    const turn = await checkedTurn(run, old);
    return turn === undefined ? removal() : run.turns.remove(turn, removal);
}

/**
 * Checks that the successor can join, and decides how the node is queued. Undefined if Pulumi has not passed the new
 * inputs to `check`.
 */
function checkedTurn(run: Run, old: NodeOutputs): Promise<Turn> | undefined {
    const given = run.program.deletedFirst(old)?.successor;
    if (given === undefined) return undefined;
    const successor = run.program.withRoomToReplace(withLogins(given as unknown as GivenInputs));
    return run.turns.checkOnce(successor, async () => {
        const node = newNode(run, run.removalInputs(old), old);
        const isInService = await mayBeInService(node);
        await checkSuccessor(run, old, successor, isInService);
        // A broken or already drained node skips the queue, because the healthy nodes in the queue may be waiting for
        // its removal.
        const isDrained = await wasDrained(node);
        const limit =
            isInService && !isDrained
                ? (limitFor(run, successor) ?? ((await runsWorkloadsNow(node)) ? 1 : undefined))
                : undefined;
        const goesFirst = isDrained || (isInService && limit === undefined);
        return { ...successor, clusterId: old.clusterId, limit, goesFirst, log: logOf(successor) };
    });
}

/**
 * How many nodes may be replaced at once. Undefined for a worker without `maxUnavailable`, whose limit depends on
 * whether it runs workloads.
 */
function limitFor({ program }: Run, node: NodeInputs): number | undefined {
    const { role, pool } = node;
    if (role !== "worker") return 1;
    // If the pool's workers are standalone resources, its size is unknown here. A percentage in `maxUnavailable` then
    // allows one replacement at a time.
    return pool && unavailableLimit(pool.maxUnavailable, program.componentOf(node)?.hosts.length ?? 0);
}
