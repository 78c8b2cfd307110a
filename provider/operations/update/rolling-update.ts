/**
 * Pulumi updates resources in parallel, so a change to c1, c2 and c3 could restart all three controllers at once. This
 * file runs each node's update as part of a rolling update of the cluster, the "rollout" (safety.md 36).
 *
 * An update does up to three kinds of work:
 * - A "repair" is the ordinary update: it corrects drift and applies changed inputs.
 * - An "upgrade" installs a newer k0s version in place.
 * - A "maintenance" drains the node, runs the user's commands on the host, and may reboot it.
 *
 * Before an update disrupts a healthy node, it waits for its "turn": permission to take the node out of service. An
 * update that stays blocked is "deferred": it succeeds with a warning, and leaves its changes for a later run.
 */
import { documentPath } from "../../basics/docs-path";
import { toRefusedError } from "../../decide/plans/refusal";
import { describeRolloutStop } from "../../decide/plans/rollout-blockers";
import { expandControllers } from "../../inputs/controllers";
import { type DriftKind, driftOf, hasDrift } from "../../model/drift";
import { imageBundlesOf, isImageBundle } from "../../model/image-bundles";
import { type StoredInputs, nodeKindOf } from "../../model/inputs";
import { isOlder } from "../../model/k0s-version";
import { requestsMaintenance } from "../../model/maintenance";
import type { TurnKind } from "../../model/rollout-turn";
import { isContainerdDropIn, movesToContainerd2, upgradeTarget } from "../../model/upgrade";
import type { Participant, Rollout } from "../../run/rollout";
import { revertUnappliedInputs } from "../../state/deferred-update";
import { isStateOnlyChange } from "../../state/diff";
import { inputsFromOutputs, type NodeOutputs, withDriftOnce } from "../../state/outputs";
import { needsMaintenance, withoutNewMaintenance, withPendingMaintenance } from "../../state/pending-maintenance";
import { needsUpgrade, withoutPendingUpgrade, withPendingUpgrade } from "../../state/pending-upgrade";
import { newNode } from "../reconcile/session";
import { logOf } from "../reconcile/target";
import { prepareForRollout } from "../upgrade/prepare";
import { storeInputs, type UpdateResult, updateOnHost, type UpdateRequest } from "./update-attempt";
import { inputChangesOf } from "./repair";
import type { BlockedTurn, QueuedTurn } from "./rollout-turn";
import { requireOtherWorkerChanges } from "./skipped-worker";

/**
 * An attempt to update a node has one of three results, by `kind`:
 * - "finished": `outs` holds the resource's new outputs.
 * - "blocked": the update cannot proceed yet, and `what` is the reason.
 * - "queued": the update needs a turn, and must wait in `queue`.
 */
type AttemptResult = UpdateResult | BlockedUpdate | QueuedTurn;
type BlockedUpdate = Pick<BlockedTurn, "kind" | "what" | "obstacles">;

/** The drift of a failed or interrupted update. Such a node is updated before the other nodes of its kind. */
const FAILURE_DRIFT: readonly DriftKind[] = [
    "update-failed",
    "settings-interrupted",
    "settings-rolled-back",
    "upgrade-interrupted",
    "maintenance-interrupted",
    "change-unverified",
];
/** The kinds of work to postpone so that an update only repairs the node. */
export const POSTPONE_ALL_BUT_REPAIR: readonly TurnKind[] = ["upgrade", "maintenance"];

/** A node's place in its cluster's rollout. */
interface RolloutEntry {
    readonly rollout: Rollout;
    readonly participant: Participant;
    /** Returns the name of the node whose failure in this run has stopped the rollout, if there is one. */
    readonly findFailedNode: () => string | undefined;
}

export function rolloutEntryOf({ run, olds, newInputs }: UpdateRequest): RolloutEntry {
    const { nodeName, clusterId, drift } = olds;
    const hasFailed = hasDrift(drift, ...FAILURE_DRIFT);
    return {
        rollout: run.rolloutOf(clusterId),
        participant: {
            nodeName,
            kind: nodeKindOf(newInputs.role),
            log: logOf(expandControllers(newInputs)),
            hasFailed,
        },
        findFailedNode: () => run.failures.findBlockingNode(clusterId, "turns"),
    };
}

/**
 * Runs an ordinary update, which skips the kinds of work in `postponed`. A blocked update is deferred rather than
 * failed. After a failure, Pulumi would start no further step, not even a step that could unblock this node.
 */
export async function updateOrDefer(
    rolloutEntry: RolloutEntry,
    request: UpdateRequest,
    postponed: readonly TurnKind[],
): Promise<UpdateResult> {
    // Try without a turn first. If the update would disrupt a healthy node, that attempt only returns a queue.
    const firstResult = await updateOnHost(request, { postponed, hasTurn: false });
    const result = await runInRolloutTurn(rolloutEntry, firstResult, () =>
        updateOnHost(request, { postponed, hasTurn: true }),
    );
    if (result.kind === "finished") {
        if (result.outs.status === "unreachable") rolloutEntry.rollout.obstacles.recordUnchanged(request.olds);
        return result;
    }
    rolloutEntry.participant.log.warn(
        `update deferred: ${result.what.replace(/\.$/, "")}; run \`pulumi up\` again afterwards`,
    );
    // Keep the old values of the unapplied inputs in the state, so that the next `diff` finds the changes again.
    const { outs } = storeInputs({ ...request, newInputs: revertUnappliedInputs(request.newInputs, request.olds) });
    return { kind: "finished", outs: withDriftOnce(outs, driftOf("update-deferred")) };
}

/** Runs an upgrade or a maintenance: prepare → wait for the turn → apply the change, or else defer it. */
export async function runUpgradeOrMaintenance(
    rolloutEntry: RolloutEntry,
    request: UpdateRequest,
): Promise<UpdateResult> {
    const { rollout, participant } = rolloutEntry;
    const { olds, newInputs } = request;
    const isUpgrade = needsUpgrade(olds, newInputs);
    const markMaintenancePending = (result: UpdateResult): UpdateResult =>
        needsMaintenance(olds, newInputs) ? { ...result, outs: withPendingMaintenance(result.outs, olds) } : result;

    const { turn, ...prepared } = await rollout.prepare(participant, () => repairAndPrepare(rolloutEntry, request));
    const { outs, origin } = prepared;
    // The ordinary update was all that could be done. Record a maintenance that is still due.
    if (turn === undefined) {
        if (outs.status === "unreachable") requireOtherWorkerChanges(request.run, olds, expandControllers(newInputs));
        const mayNeedMaintenance = outs.status !== "ready" || requestsMaintenance(outs, newInputs);
        return mayNeedMaintenance ? markMaintenancePending(prepared) : prepared;
    }

    // This entry is added to the `drift` output if the attempt fails after changing the host.
    const driftOnFailure = isUpgrade ? "upgrade-interrupted" : "maintenance-interrupted";
    const result = await runInRolloutTurn(rolloutEntry, turn, () =>
        stopRolloutOnFailure(
            request,
            updateOnHost({ ...request, olds: outs }, { postponed: [], hasTurn: true }, driftOnFailure),
        ),
    );
    if (result.kind === "finished") {
        rollout.hasChangedWorker ||= participant.kind === "worker";
        return { ...result, origin };
    }

    participant.log.warn(`${isUpgrade ? "upgrade" : "maintenance"} deferred: ${result.what}`);
    const remainingRequest = { ...request, olds: outs, newInputs: inputsWhileDeferred(newInputs, outs, isUpgrade) };
    const deferred = await applyWhileDeferred(rolloutEntry, remainingRequest);
    // A run that gets no worker done, and whose successor would not either, is not a success.
    if (!rollout.hasChangedWorker)
        for (const obstacle of result.obstacles ?? [])
            rollout.obstacles.add(
                obstacle,
                toRefusedError({ ...obstacle.refusal, adviceStatesEffect: true }, newInputs.host),
            );
    return markMaintenancePending({ origin, ...deferred });
}

/**
 * Checks the node and, for an upgrade, copies the new k0s binary to the host. A node that is up to date or broken gets
 * an ordinary update instead, and is prepared afterwards if the change is still due. Returns the node's outputs so far,
 * and the `turn` to wait for if the node is prepared.
 */
async function repairAndPrepare(
    rolloutEntry: RolloutEntry,
    request: UpdateRequest,
): Promise<UpdateResult & { readonly turn?: QueuedTurn }> {
    const { run, olds, newInputs } = request;
    const outs = withoutPendingUpgrade(olds);
    const preparation = await prepareForRollout(newNode(run, expandControllers(newInputs), outs));
    if (preparation.kind === "queued") return { kind: "finished", outs, turn: preparation };

    const repairInputs = inputsForPreUpgradeRepair(preparation.version, outs, newInputs);
    const repairRequest = { ...request, olds: outs, newInputs: repairInputs };
    const repaired = await updateOrDefer(rolloutEntry, repairRequest, POSTPONE_ALL_BUT_REPAIR);
    // A repair does not clear an interrupted maintenance, because it postpones the maintenance.
    const isRepaired = repaired.outs.drift.every(({ kind }) => kind === "maintenance-interrupted");
    const isStillDue = needsMaintenance(olds, newInputs) || needsUpgrade(repaired.outs, newInputs);
    if (!isRepaired || !isStillDue) return repaired;

    const turn = await prepareForRollout(newNode(run, expandControllers(newInputs), repaired.outs));
    return turn.kind === "queued" ? { ...repaired, turn } : repaired;
}

/** Applies the changes that need not wait. If the node is ready and they affect only Pulumi's state, skips the host. */
async function applyWhileDeferred(rolloutEntry: RolloutEntry, request: UpdateRequest): Promise<UpdateResult> {
    const { olds, newInputs } = request;
    const { changed } = inputChangesOf(olds, expandControllers(newInputs));
    if (olds.status === "ready" && isStateOnlyChange(changed)) return storeInputs(request);
    return updateOrDefer(rolloutEntry, request, POSTPONE_ALL_BUT_REPAIR);
}

/**
 * If `pendingResult` rejects, records the failure so that no other node of the cluster gets a turn. This includes a
 * failed check that changed nothing: continuing with the other nodes would leave the cluster half changed.
 */
export function stopRolloutOnFailure<T>(
    { run, olds, newInputs }: UpdateRequest,
    pendingResult: Promise<T>,
): Promise<T> {
    return pendingResult.catch((error: unknown) => {
        run.failures.add(newInputs, olds.clusterId, { blocks: "turns", name: olds.nodeName });
        throw error;
    });
}

/**
 * If `initialResult` is a queue, waits there for the node's turn and runs `attempt`. Otherwise returns `initialResult`.
 *
 * A blocked attempt is repeated whenever another node completes its update. For example, c1 cannot restart while c2 is
 * down, but this run may repair c2. The blocked result is returned once no other update is active.
 */
async function runInRolloutTurn(
    { rollout, participant, findFailedNode }: RolloutEntry,
    initialResult: AttemptResult,
    attempt: () => Promise<AttemptResult>,
): Promise<UpdateResult | BlockedUpdate> {
    const attemptUnlessStopped: typeof attempt = async () => {
        // Only the failure of a different node prevents the attempt.
        const failedNode = findFailedNode() ?? participant.nodeName;
        return failedNode === participant.nodeName
            ? attempt()
            : { kind: "blocked", what: describeRolloutStop(failedNode) };
    };
    let result = initialResult;
    while (result.kind === "queued") {
        const completedBefore = rollout.completedCount;
        const attemptResult = await rollout.runTurn(participant, result.queue, attemptUnlessStopped);
        const shouldQueueAgain =
            attemptResult.kind === "blocked" && (await rollout.awaitProgress(participant, completedBefore));
        if (!shouldQueueAgain) result = attemptResult;
    }
    if (result.kind === "finished") rollout.recordCompletedUpdate();
    return result;
}

/**
 * The inputs to apply to a deferred node. They include the upgrade's image bundles, because k0s rolls out its new
 * system pods to all nodes, upgraded or not.
 */
function inputsWhileDeferred(newInputs: StoredInputs, outs: NodeOutputs, isUpgrade: boolean): StoredInputs {
    const appliedInputs = revertUnappliedInputs(newInputs, outs);
    const otherFiles = Object.entries(appliedInputs.files).filter(([path]) => !isImageBundle(path, newInputs));
    return isUpgrade
        ? { ...appliedInputs, files: { ...Object.fromEntries(otherFiles), ...imageBundlesOf(newInputs) } }
        : appliedInputs;
}

/**
 * The inputs for a repair that precedes an upgrade or maintenance. `version` is the k0s version that the host still
 * has. If the upgrade moves from containerd 1 to containerd 2, the repair keeps the old containerd drop-in files,
 * because the new files would break containerd 1.
 */
function inputsForPreUpgradeRepair(
    version: string | undefined,
    outs: NodeOutputs,
    requested: StoredInputs,
): StoredInputs {
    const repairInputs = withoutNewMaintenance(requested, outs);
    if (upgradeTarget(repairInputs) === undefined) return repairInputs;
    if (!movesToContainerd2(version ?? outs.k0sVersion ?? "", repairInputs.k0s.version ?? "")) return repairInputs;
    const otherFiles = Object.entries(repairInputs.files).filter(([path]) => !isContainerdDropIn(path));
    const dropIns = Object.entries(inputsFromOutputs(outs).files).filter(([path]) => isContainerdDropIn(path));
    return { ...repairInputs, files: Object.fromEntries([...otherFiles, ...dropIns]) };
}

/** Warns if the node does not run its target version after an operation. */
export function reportVersionMismatch(outs: NodeOutputs): NodeOutputs {
    const { k0sVersion } = outs;
    const targetVersion = upgradeTarget(outs);
    if (targetVersion === undefined || k0sVersion === undefined || k0sVersion === targetVersion) return outs;
    const advice = isOlder(k0sVersion, targetVersion)
        ? `\`pulumi up\` upgrades it once nothing defers it (${documentPath("guides/upgrading.md")}#deferred-nodes)`
        : "it is not downgraded";
    logOf(inputsFromOutputs(outs)).warn(`the node runs k0s ${k0sVersion}, not ${targetVersion}; ${advice}`);
    return withPendingUpgrade(outs);
}
