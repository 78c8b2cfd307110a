/**
 * Handles `deleteBeforeReplace`, which removes a node before its successor (the resource's new node) joins. Such
 * replacements are queued: a node's `ReplacementTurn` lasts from its removal until its successor has joined
 * (safety.md 32).
 */
import { toRefusedError } from "../../decide/plans/refusal";
import { checkRunGuards } from "../../decide/plans/run-guards";
import { expandControllers } from "../../inputs/controllers";
import type { StoredInputs, NodeInputs } from "../../model/inputs";
import { resolveMaxUnavailable } from "../../model/pool";
import type { ReplacementTurn } from "../../run/replacement-turns";
import type { Run } from "../../run/run";
import type { NodeOutputs } from "../../state/outputs";
import { gatherSharedFacts } from "../reconcile/facts";
import { newNode, withSession } from "../reconcile/session";
import { logOf } from "../reconcile/target";
import { checkSuccessor, mayHaveWorkloads, mayBeInService, wasDrained } from "./check-successor";
import { deleteContextOf } from "./delete-context";

/**
 * Called from `diff` during `pulumi up`, to fail there rather than in `delete`. With `--continue-on-error`, Pulumi
 * hangs if the delete of such a replacement fails, whereas an error from `diff` ends the run. So the successor is
 * checked here. Once Pulumi has called `check` for every node of the component, the wait for the replacement queue also
 * happens here.
 */
export async function prepareReplacement(run: Run, oldState: NodeOutputs): Promise<void> {
    const turn = await checkAndPlanTurn(run, oldState);
    if (turn?.limit !== undefined && run.program.isComponentFullyChecked(oldState))
        await run.replacementTurns.waitForAdmission(turn);
    // Another operation has failed in this run. If that would make `delete` refuse, refuse now.
    if (run.failures.all.length === 0) return;
    const node = newNode(run, run.removalInputs(oldState), oldState);
    const { cluster } = await withSession(node, (session) => gatherSharedFacts(session, "remove"));
    const refusal = checkRunGuards(deleteContextOf(run, oldState), {
        host: undefined,
        cluster,
        isLastController: false,
    });
    if (refusal !== undefined) throw toRefusedError(refusal, oldState.host);
}

/**
 * Runs a removal. In a `deleteBeforeReplace` replacement, first checks that the successor can join, and waits in the
 * replacement queue.
 */
export async function withReplacementQueue(
    run: Run,
    oldState: NodeOutputs,
    runRemoval: () => Promise<void>,
): Promise<void> {
    if (run.program.findDeleteBeforeReplace(oldState) === undefined) run.program.cascades.noteOrdinaryDelete();
    const turn = await checkAndPlanTurn(run, oldState);
    return turn === undefined ? runRemoval() : run.replacementTurns.remove(turn, runRemoval);
}

/**
 * Checks that the successor can join, and decides how the node is queued. Undefined if Pulumi has not passed the new
 * inputs to `check`.
 */
function checkAndPlanTurn(run: Run, oldState: NodeOutputs): Promise<ReplacementTurn> | undefined {
    const successorInputs = run.program.findDeleteBeforeReplace(oldState)?.successor;
    if (successorInputs === undefined) return undefined;
    const successor = run.program.withSurgeLimit(expandControllers(successorInputs as unknown as StoredInputs));
    return run.replacementTurns.checkOnce(successor, async () => {
        const node = newNode(run, run.removalInputs(oldState), oldState);
        const isInService = await mayBeInService(node);
        await checkSuccessor(run, oldState, successor, isInService);
        // A broken or already drained node skips the queue, because the healthy nodes in the queue may be waiting for
        // its removal.
        const isDrained = await wasDrained(node);
        const limit =
            isInService && !isDrained
                ? (replacementLimitFor(run, successor) ?? ((await mayHaveWorkloads(node)) ? 1 : undefined))
                : undefined;
        // A node with no workloads to evict is replaced first, so that its successor can receive other nodes' pods.
        const goesFirst = isDrained || (isInService && limit === undefined);
        return { ...successor, clusterId: oldState.clusterId, limit, goesFirst, log: logOf(successor) };
    });
}

/**
 * How many nodes may be replaced at once. Undefined for a worker without `maxUnavailable`, whose limit depends on
 * whether it runs workloads.
 */
function replacementLimitFor({ program }: Run, node: NodeInputs): number | undefined {
    const { role, pool } = node;
    if (role !== "worker") return 1;
    // If the pool's workers are standalone resources, its size is unknown here. A percentage in `maxUnavailable` then
    // allows one replacement at a time.
    return pool && resolveMaxUnavailable(pool.maxUnavailable, program.componentOf(node)?.hosts.length ?? 0);
}
