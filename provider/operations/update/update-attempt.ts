/** Runs one attempt at a node's update, and converts its result or failure into outputs for Pulumi. */
import { ConnectionError, reasonOf } from "../../basics/errors";
import type { AddPlanWithHost } from "../../decide/tasks/add";
import { previousSettingsIfChanged } from "../../decide/tasks/changes";
import { expandControllers } from "../../inputs/controllers";
import type { Origin } from "../../model/host";
import type { StoredInputs, NodeInputs } from "../../model/inputs";
import type { TurnQueue } from "../../run/rollout";
import type { Run } from "../../run/run";
import type { HostOperation } from "../../stages/operation";
import { isStateOnlyChange } from "../../state/diff";
import { FAILED_UPDATE, withDriftInPartialState } from "../../state/failed-update";
import { type ObservedOutputs, InitFailure, type NodeOutputs, buildNodeOutputs } from "../../state/outputs";
import { type JoinResult, joinTask } from "../create/join";
import { Prefetch } from "../create/prefetch";
import { outputsOfPartialJoin, pickObservedOutputs, hostKeyToPin } from "../observed-outputs";
import { reconcile } from "../reconcile/loop";
import { newNode } from "../reconcile/session";
import { logOf } from "../reconcile/target";
import { type UpdateAttempt, inputEditOf, type RepairResult, type RepairPlan, repairTask } from "./repair";
import type { BlockedTurn } from "./rollout-turn";

export interface UpdateRequest {
    readonly run: Run;
    readonly id: string;
    readonly olds: NodeOutputs;
    /** The new inputs, as given in the program. */
    readonly newInputs: StoredInputs;
}

export interface UpdateResult {
    readonly outs: NodeOutputs;
    /** Whether this update joined, adopted or rebuilt the node. Undefined if it did none of these. */
    readonly origin?: Origin | undefined;
}

/**
 * Returns the new outputs, the reason that the update is blocked (`BlockedTurn`), or the rollout queue to wait in
 * before trying again (`TurnQueue`). `drift` is recorded in the state if the attempt fails after changing the host.
 */
export async function updateOnHost(
    request: UpdateRequest,
    attempt: UpdateAttempt,
    drift = FAILED_UPDATE,
): Promise<UpdateResult | BlockedTurn | TurnQueue> {
    const { run, id, olds, newInputs } = request;
    const news = expandControllers(newInputs);
    const isJoining = olds.status === "joining";
    const node = newNode(run, isJoining ? run.program.withSurgeLimit(news) : news, olds);
    const toInitFailure = (operation: HostOperation, error: unknown): InitFailure =>
        new InitFailure({
            id,
            inputs: newInputs,
            outs: buildNodeOutputs(newInputs, outputsOfPartialJoin(operation)),
            error,
        });
    // If the node cannot be updated, still save inputs such as `onUnreachable`, because a later delete reads them from
    // the state.
    const abandon = (cause: unknown): undefined => {
        if (!changesOnlyStateInputs(olds, news)) throw cause;
        logOf(news).warn(`${reasonOf(cause)}; only its inputs are stored`);
    };
    const reconcileNode = async (
        prefetch: Prefetch,
    ): Promise<ObservedOutputs | BlockedTurn | TurnQueue | undefined> => {
        const options = {
            wrapError: toInitFailure,
            prefetch,
            previousSettings: previousSettingsIfChanged(inputEditOf(olds, node.inputs)),
        };
        if (isJoining)
            return (
                await reconcile<AddPlanWithHost, JoinResult | undefined>(node, { ...joinTask(run, options), abandon })
            )?.outputs;
        // If a change fails on a lost connection and the retry cannot resume it, report the change's error rather than
        // the retry's.
        const failures: unknown[] = [];
        const task = { ...repairTask(node, options, attempt, (error) => failures.push(error)), abandon };
        const result = await reconcile<RepairPlan, RepairResult | undefined>(node, task).catch((error: unknown) => {
            throw failures.at(-1) ?? error;
        });
        if (result !== undefined && "what" in result && failures.length > 0) throw failures.at(-1);
        if (result === undefined || !("renamed" in result)) return result;
        const renamedNode = { ...node, state: result.renamed };
        return (
            await run.inFlight.track(renamedNode, "add", () =>
                reconcile(renamedNode, joinTask(run, { wrapError: toInitFailure, isRepair: true })),
            )
        ).outputs;
    };
    const outcome = await run.inFlight
        .track(node, isJoining ? "add" : "update", () => Prefetch.runWithCleanup(node, reconcileNode))
        .catch(catchStillUnreachable(olds, abandon))
        .catch((error: unknown) => {
            // Record drift so that the next `up` retries. A status other than "ready" already causes a retry, but a
            // node that failed in a rollout needs the drift anyway, to be updated before the other nodes.
            const shouldRecordDrift = (olds.status === "ready" || attempt.hasTurn) && node.progress.hostChanged;
            throw shouldRecordDrift ? withDriftInPartialState(error, { id, newInputs, outs: olds, drift }) : error;
        });
    if (outcome === undefined) return storeInputs(request);
    if (!("status" in outcome)) return outcome;
    return {
        outs: buildNodeOutputs(newInputs, { ...outcome, origin: outcome.origin ?? olds.origin }),
        origin: outcome.origin,
    };
}

/** Stores the inputs without contacting the host or the cluster. */
export function storeInputs({ olds, newInputs }: UpdateRequest): UpdateResult {
    const outs = buildNodeOutputs(newInputs, {
        ...pickObservedOutputs(olds),
        hostKey: hostKeyToPin(expandControllers(newInputs), olds.hostKey),
    });
    const { lifecycle: _, ...withoutLifecycle } = outs;
    // If a controller's state has no `lifecycle` (resource options such as `protect`), do not add it here. Its presence
    // implies that the options were also recorded in the cluster.
    return { outs: newInputs.role === "worker" || olds.lifecycle !== undefined ? outs : withoutLifecycle };
}

/** True if some inputs changed, and all of them only need to be saved in the state, such as `onUnreachable`. */
export function changesOnlyStateInputs(olds: NodeOutputs, news: NodeInputs): boolean {
    const { changed } = inputEditOf(olds, news);
    return changed.length > 0 && isStateOnlyChange(changed);
}

/**
 * An error handler that runs `fallback` if a connection fails for a node that the state already lists as unreachable.
 */
export function catchStillUnreachable<T>(
    { status }: NodeOutputs,
    fallback: (error: ConnectionError) => T,
): (error: unknown) => T {
    return (error) => {
        if (error instanceof ConnectionError && error.retryable && status === "unreachable") return fallback(error);
        throw error;
    };
}
