/**
 * Runs one attempt at a node's Pulumi `update`, and converts the result or failure into outputs.
 *
 * An update may need several attempts, because Pulumi updates nodes in parallel but only a few may be out of service at
 * once. For example, the first attempt for w1 finds that k0s must restart, and only returns a queue. The caller
 * (rolling-update.ts) waits in that queue for w1's "turn", then tries again with `attempt.hasTurn` set.
 */
import { undefinedIfEmpty } from "../../basics/omit-undefined";
import { withoutOutdatedVersion } from "../../model/versions/upgrade";
import { formatMessage } from "../../basics/message";
import { isFailure, type MkeError, reasonOf, UNREACHABLE } from "../../basics/errors";
import type { AddPlanWithHost } from "../../decide/tasks/add";
import { previousSettingsIfChanged } from "../../decide/tasks/changes";
import { expandControllers } from "../../inputs/controllers";
import type { FixedDriftKind } from "../../model/drift";
import type { Origin } from "../../model/host";
import type { StoredInputs, NodeInputs } from "../../model/inputs";
import { withSurgeLimit } from "../../run/current-settings";
import type { Run } from "../../run/run";
import type { HostOperation } from "../../stages/operation";
import { isStateOnlyChange } from "../../state/diff";
import { withDriftInPartialState } from "../../state/failed-update";
import { InitFailure, type NodeOutputs, buildNodeOutputs } from "../../state/outputs";
import { type JoinOptions, type JoinResult, joinTask } from "../create/join";
import { Prefetch } from "../create/prefetch";
import { deferUnappliedInputs } from "../create/unapplied-inputs";
import { outputsOfPartialJoin, pickObservedOutputs, hostKeyToPin } from "../observed-outputs";
import { reconcile } from "../reconcile/loop";
import { newNode, type NodeWithState } from "../reconcile/session";
import { logOf } from "../reconcile/target";
import { type UpdateAttempt, inputChangesOf, type RepairResult, type RepairPlan, repairTask } from "./repair";
import type { BlockedTurn, QueuedTurn } from "./rollout-turn";
import { needsUpgrade } from "../../state/pending-upgrade";

export interface UpdateRequest {
    readonly run: Run;
    readonly id: string;
    readonly olds: NodeOutputs;
    /** The new inputs, as given in the program. */
    readonly newInputs: StoredInputs;
}

export interface UpdateResult {
    readonly kind: "finished";
    readonly outs: NodeOutputs;
    /** Whether this update joined, adopted or rebuilt the node. Undefined if it did none of these. */
    readonly origin?: Origin | undefined;
    /** The upgrade is left to the run's last call. */
    readonly isHandedOver?: true;
}

/**
 * An attempt to update a node has one of three results, by `kind`:
 * - "finished": `outs` holds the resource's new outputs.
 * - "blocked": the update cannot proceed yet, and `what` is the reason.
 * - "queued": the update needs a turn, and must wait in `queue`.
 */
export type AttemptResult = UpdateResult | BlockedTurn | QueuedTurn;

/** Applies the new inputs and repairs the node, or resumes its unfinished join. */
export async function updateOnHost(request: UpdateRequest, attempt: UpdateAttempt): Promise<AttemptResult> {
    const { run, id, olds, newInputs } = request;
    const news = expandControllers(newInputs);
    const isJoining = olds.status === "joining";
    // `withSurgeLimit` raises the default `cluster.maxControllers`, so that a new controller can join before the old
    // controller leaves.
    const node = newNode(run, isJoining ? withSurgeLimit(run.program, news) : news, olds);
    // An `InitFailure` is an error with outputs, which makes Pulumi save a partly joined node in the state.
    const wrapError = (operation: HostOperation, error: unknown): InitFailure => {
        const outs = buildNodeOutputs(newInputs, outputsOfPartialJoin(operation));
        return new InitFailure({ id, inputs: newInputs, outs, error });
    };
    const abandon = (cause: unknown): undefined => skipUpdateOrThrow(olds, news, cause);
    const previousSettings = previousSettingsIfChanged(inputChangesOf(olds, node.inputs));
    // `prefetch` copies the k0s binary and images to hosts ahead of a join.
    const reconcileNode = (prefetch: Prefetch): Promise<AttemptOutcome> => {
        const options = { wrapError, prefetch, previousSettings, abandon, ...attempt };
        return isJoining ? resumeJoin(node, options) : updateJoinedNode(node, options);
    };
    const rethrowWithDrift = (error: unknown): never => {
        const drift = node.progress.hostChanged ? driftAfterFailure(request, attempt) : undefined;
        throw drift === undefined ? error : withDriftInPartialState(error, { id, newInputs, outs: olds, drift });
    };
    // `track` makes the operation visible to the run's concurrent operations.
    const reconciling = run.inFlight.track(node, isJoining ? "add" : "update", () =>
        Prefetch.runWithCleanup(node, reconcileNode),
    );
    const outcome = await reconciling.catch(catchStillUnreachable(olds, abandon)).catch(rethrowWithDrift);
    if (outcome === undefined) return storeInputs(request);
    if (outcome.kind !== "applied") return outcome;
    const { origin } = outcome.outputs;
    const outs = buildNodeOutputs(newInputs, { ...outcome.outputs, origin: origin ?? olds.origin });
    const { unapplied } = outcome;
    return { kind: "finished", outs: unapplied ? deferUnappliedInputs(outs, unapplied, logOf(news)) : outs, origin };
}

type AttemptOptions = JoinOptions & UpdateAttempt & { readonly abandon: (cause: unknown) => undefined };

/** Undefined if the update was skipped, so that only its inputs remain to be stored. */
type AttemptOutcome = (Exclude<RepairResult, { kind: "renamed" }> & Pick<JoinResult, "unapplied">) | undefined;

/**
 * Handles an update that cannot run, for one of two causes:
 * - The host is still unreachable.
 * - The cluster's only controller cannot be started, and the user has given the cluster up. `reconcile` then calls the
 *   task's `abandon` hook.
 *
 * Skips the update if the changed inputs merely need saving, and throws `cause` otherwise. That lets the user set
 * `onUnreachable` for a later delete, which reads it from the state.
 */
function skipUpdateOrThrow(olds: NodeOutputs, news: NodeInputs, cause: unknown): undefined {
    if (!changesOnlyStateInputs(olds, news)) throw cause;
    logOf(news).warn(
        formatMessage({ what: "the node could not be checked; only its inputs are stored", evidence: reasonOf(cause) }),
    );
}

/** The `drift` entry for an attempt that fails after changing the host. Any entry makes the next `up` update the node. */
function driftAfterFailure(
    { run, olds, newInputs }: UpdateRequest,
    attempt: UpdateAttempt,
): FixedDriftKind | undefined {
    // The error fails a controller's delete, whose state must not get this worker's outputs.
    if (attempt.work === "redirect") return undefined;
    if (attempt.work === "prepared")
        return needsUpgrade(olds, newInputs) ? "upgrade-interrupted" : "maintenance-interrupted";
    // After a failed turn, the entry also makes the next `up` update this node before the other nodes. Any status but
    // "ready" already causes an update, unless only this run's `diff` has found it, and the state does not have it.
    const mayBeStoredAsReady = olds.status === "ready" || run.outputs.refreshed.has(olds.token);
    return attempt.hasTurn || mayBeStoredAsReady ? "update-failed" : undefined;
}

async function resumeJoin(node: NodeWithState, options: AttemptOptions): Promise<AttemptOutcome> {
    const task = { ...joinTask(node.run, options), abandon: options.abandon };
    const result = await reconcile<AddPlanWithHost, JoinResult | undefined>(node, task);
    return result && { kind: "applied", outputs: result.outputs, unapplied: result.unapplied };
}

async function updateJoinedNode(node: NodeWithState, options: AttemptOptions): Promise<AttemptOutcome> {
    const { run } = node;
    // The errors from applying the change. `reconcile` retries after a lost connection. If the retry fails or is
    // blocked, report the error that interrupted the change.
    const applyErrors: unknown[] = [];
    const task = { ...repairTask(node, options, (error) => applyErrors.push(error)), abandon: options.abandon };
    const result = await reconcile<RepairPlan, RepairResult | undefined>(node, task).catch((error: unknown) => {
        throw applyErrors.at(-1) ?? error;
    });
    if (result === undefined) return undefined;
    if (result.kind === "blocked" && applyErrors.length > 0) throw applyErrors.at(-1);
    if (result.kind !== "renamed") return result;
    // The repair has removed a worker that must rejoin under a new Node name. The new name has a different lock, so
    // the join is a separate operation. The join replaces the broken node that was just removed, so `isForDeadNode`
    // keeps other broken nodes from blocking it.
    const renamedNode = { ...node, state: result.state };
    const { outputs } = await run.inFlight.track(renamedNode, "add", () =>
        reconcile(renamedNode, joinTask(run, { wrapError: options.wrapError, isForDeadNode: true })),
    );
    return { kind: "applied", outputs };
}

/** Stores the inputs without contacting the host or the cluster. */
export function storeInputs({ olds, newInputs }: UpdateRequest): UpdateResult {
    const outs = buildNodeOutputs(newInputs, {
        ...pickObservedOutputs(olds),
        reported: undefinedIfEmpty(withoutOutdatedVersion(olds.reported ?? [], newInputs)),
        hostKey: hostKeyToPin(expandControllers(newInputs), olds.hostKey),
    });
    if (newInputs.role === "worker" || olds.lifecycle !== undefined) return { kind: "finished", outs };
    // This controller's state has no `lifecycle` (resource options such as `protect`) yet. Adding the field would tell
    // later runs that the options are also recorded in the cluster, which this function has not contacted.
    const { lifecycle: _, ...withoutLifecycle } = outs;
    return { kind: "finished", outs: withoutLifecycle };
}

/** True if some inputs changed, and all of them only need to be saved in the state, such as `onUnreachable`. */
export function changesOnlyStateInputs(olds: NodeOutputs, news: NodeInputs): boolean {
    const { changed } = inputChangesOf(olds, news);
    return changed.length > 0 && isStateOnlyChange(changed);
}

/**
 * Returns a `catch` handler. It calls `fallback` if a connection fails for a node that the state already lists
 * as unreachable, and rethrows any other error.
 */
export function catchStillUnreachable<T>(
    { status }: NodeOutputs,
    fallback: (error: MkeError) => T,
): (error: unknown) => T {
    return (error) => {
        if (isFailure(error, UNREACHABLE) && status === "unreachable") return fallback(error);
        throw error;
    };
}
