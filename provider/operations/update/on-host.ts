/** Runs one attempt at a node's update, and converts its result or failure into outputs for Pulumi. */
import { ConnectionError, reasonOf } from "../../basics/errors";
import type { AddOnHost } from "../../decide/tasks/add";
import { settingsBefore } from "../../decide/tasks/changes";
import { withLogins } from "../../inputs/controllers";
import type { Origin } from "../../model/host";
import type { GivenInputs, NodeInputs } from "../../model/inputs";
import type { TurnQueue } from "../../run/rollout";
import type { Run } from "../../run/run";
import type { HostOperation } from "../../stages/operation";
import { isStoredOnly } from "../../state/diff";
import { FAILED_UPDATE, withDriftInPartialState } from "../../state/failed-update";
import { type FoundOutputs, InitFailure, type NodeOutputs, outputsOf } from "../../state/outputs";
import { type Joined, joinTask } from "../create/join";
import { Prefetch } from "../create/prefetch";
import { outputsOfPartialJoin, observedOutputsIn, hostKeyToPin } from "../found";
import { reconcile } from "../reconcile/loop";
import { newNode } from "../reconcile/session";
import { logOf } from "../reconcile/target";
import { type Attempt, editOf, type Repaired, type RepairPlan, repairTask } from "./repair";
import type { BlockedTurn } from "./turn";

export interface UpdateRequest {
    readonly run: Run;
    readonly id: string;
    readonly olds: NodeOutputs;
    /** The new inputs, as given in the program. */
    readonly given: GivenInputs;
}

export interface Updated {
    readonly outs: NodeOutputs;
    /** Whether this update joined, adopted or rebuilt the node. Undefined if it did none of these. */
    readonly made?: Origin | undefined;
}

/**
 * Returns the new outputs, the reason that the update is blocked (`BlockedTurn`), or the rollout queue to wait in
 * before trying again (`TurnQueue`). `drift` is recorded in the state if the attempt fails after changing the host.
 */
export async function updateOnHost(
    request: UpdateRequest,
    attempt: Attempt,
    drift = FAILED_UPDATE,
): Promise<Updated | BlockedTurn | TurnQueue> {
    const { run, id, olds, given } = request;
    const news = withLogins(given);
    const isJoining = olds.status === "joining";
    const node = newNode(run, isJoining ? run.program.withRoomToReplace(news) : news, olds);
    const failed = (operation: HostOperation, error: unknown): InitFailure =>
        new InitFailure({ id, inputs: given, outs: outputsOf(given, outputsOfPartialJoin(operation)), error });
    // If the node cannot be updated, still save inputs such as `onUnreachable`, because a later delete reads them from
    // the state.
    const abandon = (cause: unknown): undefined => {
        if (!changesOnlyStored(olds, news)) throw cause;
        logOf(news).warn(`${reasonOf(cause)}; only its inputs are stored`);
    };
    const reconcileNode = async (prefetch: Prefetch): Promise<FoundOutputs | BlockedTurn | TurnQueue | undefined> => {
        const options = { failed, prefetch, given: settingsBefore(editOf(olds, node.inputs)) };
        if (isJoining)
            return (await reconcile<AddOnHost, Joined | undefined>(node, { ...joinTask(run, options), abandon }))
                ?.found;
        // If a change fails on a lost connection and the retry cannot resume it, report the change's error rather than
        // the retry's.
        const failures: unknown[] = [];
        const task = { ...repairTask(node, options, attempt, (error) => failures.push(error)), abandon };
        const result = await reconcile<RepairPlan, Repaired | undefined>(node, task).catch((error: unknown) => {
            throw failures.at(-1) ?? error;
        });
        if (result !== undefined && "what" in result && failures.length > 0) throw failures.at(-1);
        if (result === undefined || !("renamed" in result)) return result;
        const renamed = { ...node, state: result.renamed };
        return (
            await run.inFlight.track(renamed, "add", () =>
                reconcile(renamed, joinTask(run, { failed, isRepair: true })),
            )
        ).found;
    };
    const found = await run.inFlight
        .track(node, isJoining ? "add" : "update", () => Prefetch.during(node, reconcileNode))
        .catch(ifStillUnreachable(olds, abandon))
        .catch((error: unknown) => {
            // Record drift so that the next `up` retries. A status other than "ready" already causes a retry, but a
            // node that failed in a rollout needs the drift anyway, to be updated before the other nodes.
            const recordsDrift = (olds.status === "ready" || attempt.hasTurn) && node.progress.hostChanged;
            throw recordsDrift ? withDriftInPartialState(error, { id, given, outs: olds, drift }) : error;
        });
    if (found === undefined) return storeInputs(request);
    if (!("status" in found)) return found;
    return { outs: outputsOf(given, { ...found, origin: found.origin ?? olds.origin }), made: found.origin };
}

/** Stores the inputs without contacting the host or the cluster. */
export function storeInputs({ olds, given }: UpdateRequest): Updated {
    const outs = outputsOf(given, {
        ...observedOutputsIn(olds),
        hostKey: hostKeyToPin(withLogins(given), olds.hostKey),
    });
    const { lifecycle: _, ...withoutLifecycle } = outs;
    // If a controller's state has no `lifecycle` (resource options such as `protect`), do not add it here. Its presence
    // implies that the options were also recorded in the cluster.
    return { outs: given.role === "worker" || olds.lifecycle !== undefined ? outs : withoutLifecycle };
}

/** True if some inputs changed, and all of them only need to be saved in the state, such as `onUnreachable`. */
export function changesOnlyStored(olds: NodeOutputs, news: NodeInputs): boolean {
    const { changed } = editOf(olds, news);
    return changed.length > 0 && isStoredOnly(changed);
}

/** An error handler that runs `fallback` if a connection fails for a node that the state already lists as unreachable. */
export function ifStillUnreachable<T>(
    { status }: NodeOutputs,
    fallback: (error: ConnectionError) => T,
): (error: unknown) => T {
    return (error) => {
        if (error instanceof ConnectionError && error.retryable && status === "unreachable") return fallback(error);
        throw error;
    };
}
