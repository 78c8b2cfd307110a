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
import { formatMessage } from "../../basics/message";
import { documentPath } from "../../basics/docs-path";
import { toRefusedError } from "../../decide/plans/refusal";
import { describeRolloutStop } from "../../decide/rollout/rollout-blockers";
import { expandControllers } from "../../inputs/controllers";
import { type DriftKind, driftOf, hasDrift } from "../../model/drift";
import { summarizeDrift } from "../../model/drift-sentences";
import { imageBundlesOf, isImageBundle } from "../../model/machine/image-bundles";
import { type StoredInputs, nodeKindOf } from "../../model/inputs";
import { isOlder } from "../../model/versions/k0s-version";
import { requestsMaintenance } from "../../model/rollout/maintenance";
import { isContainerdDropIn, isFollower, movesToContainerd2, upgradeTarget } from "../../model/versions/upgrade";
import type { Participant, Rollout } from "../../run/rollout";
import type { Run } from "../../run/run";
import { revertUnappliedInputs } from "../../state/deferred-update";
import { isStateOnlyChange } from "../../state/diff";
import { inputsFromOutputs, type NodeOutputs, withDriftOnce } from "../../state/outputs";
import { needsMaintenance, withoutNewMaintenance, withPendingMaintenance } from "../../state/pending-maintenance";
import { needsUpgrade, withoutPendingUpgrade, withPendingUpgrade } from "../../state/pending-upgrade";
import { newNode } from "../reconcile/session";
import { logOf } from "../reconcile/target";
import type { FollowerHold } from "../upgrade/follower-hold";
import { prepareForRollout } from "../upgrade/prepare";
import { type AttemptResult, storeInputs, type UpdateResult, updateOnHost, type UpdateRequest } from "./update-attempt";
import { requireMachineKept, storesFirstTriggers } from "./first-triggers";
import { hasRecovered } from "./interrupted-restart";
import { inputChangesOf } from "./repair";
import type { BlockedTurn, QueuedTurn } from "./rollout-turn";
import { requireOtherWorkerChanges } from "./skipped-worker";
import { previousSettingsIfChanged, type UpdateWork } from "../../decide/tasks/changes";

/** The drift of a failed or interrupted update. Such a node is updated before the other nodes of its kind. */
const FAILURE_DRIFT: readonly DriftKind[] = [
    "update-failed",
    "settings-interrupted",
    "settings-rolled-back",
    "upgrade-interrupted",
    "maintenance-interrupted",
    "change-unverified",
];

/** An update, and its node's place in the cluster's rollout. */
interface RollingUpdate extends UpdateRequest {
    readonly rollout: Rollout;
    readonly participant: Participant;
}

/** Runs any update that contacts the host. */
export async function runUpdate(request: UpdateRequest): Promise<UpdateResult> {
    const { olds, newInputs } = request;
    const update = rollingUpdateOf(request);
    const { rollout, participant } = update;
    const apply = async (): Promise<UpdateResult> => {
        const isPrepared = needsPreparation(olds, newInputs);
        if (!isPrepared && (await storesFirstTriggers(request))) return storeInputs(request);
        const result = await (isPrepared
            ? stopRolloutOnFailure(update, upgradeOrMaintain(update))
            : updateOrDefer(update, "ordinary"));
        requireMachineKept(request, result);
        return result;
    };
    // An interrupted join is ordered with the other joins, so it is not queued in the rolling update.
    return olds.status === "joining" ? apply() : rollout.participate(participant, apply);
}

/** Updates a worker with its stored inputs, which points it at a controller that stays. False if that is blocked. */
export async function redirectWorker(run: Run, olds: NodeOutputs): Promise<boolean> {
    // A departing worker lists only the old controllers, and nothing links those to the ones that this run has created.
    for (const { outs } of run.outputs.controllers.listInCluster(olds.clusterId))
        run.controllers.remember({ ...expandControllers(outs) });
    const update = rollingUpdateOf({ run, id: "", olds, newInputs: run.storedInputs(olds) });
    const result = await update.rollout.participate(update.participant, async () =>
        takeTurn(update, "redirect", await updateOnHost(update, { work: "redirect", hasTurn: false })),
    );
    if (result.kind === "blocked") update.participant.log.warn(`it cannot be redirected: ${result.what}`);
    return result.kind !== "blocked";
}

function rollingUpdateOf(request: UpdateRequest): RollingUpdate {
    const { run, olds, newInputs } = request;
    const participant = {
        nodeName: olds.nodeName,
        kind: nodeKindOf(newInputs.role),
        log: logOf(expandControllers(newInputs)),
        hasFailed: hasDrift(olds.drift, ...FAILURE_DRIFT),
    };
    return { ...request, rollout: run.rolloutOf(olds.clusterId), participant };
}

/** True if an upgrade or a maintenance is due. */
export function needsPreparation(olds: NodeOutputs, newInputs: StoredInputs): boolean {
    return needsUpgrade(olds, newInputs) || needsMaintenance(olds, newInputs);
}

/**
 * Runs the work that needs no preparation. A blocked update is deferred rather than failed. After a failure, Pulumi
 * would start no further step, not even a step that could unblock this node.
 */
async function updateOrDefer(update: RollingUpdate, work: Exclude<UpdateWork, "prepared">): Promise<UpdateResult> {
    const { rollout, participant, olds, newInputs } = update;
    // Try without a turn first. If the update would disrupt a healthy node, that attempt only returns a queue.
    const result = await takeTurn(update, work, await updateOnHost(update, { work, hasTurn: false }));
    if (result.kind === "finished") {
        if (result.outs.status === "unreachable") rollout.obstacles.recordUnchanged(olds);
        return result;
    }
    const { what, unannounced: drift } = result;
    const advice = drift ? "The next `pulumi up` announces and runs it." : "Run `pulumi up` again afterwards.";
    // A node that only waited for another's failure says so in one line.
    const followsFailure = update.run.failures.findBlockingNode(olds.clusterId, "turns", olds.nodeName) !== undefined;
    participant.log.warn(
        formatMessage({ what: `update deferred: ${what}`, advice: followsFailure && !drift ? undefined : advice }),
    );
    // Keep the old values of the unapplied inputs in the state, so that the next `diff` finds the changes again.
    const { outs } = storeInputs({ ...update, newInputs: revertUnappliedInputs(newInputs, olds) });
    const found = drift && ({ status: "degraded", state: summarizeDrift(drift), drift } as const);
    return { kind: "finished", outs: withDriftOnce({ ...outs, ...found }, driftOf("update-deferred")) };
}

/** Runs an upgrade or a maintenance: prepare → wait for the turn → apply the change, or else defer it. */
async function upgradeOrMaintain(update: RollingUpdate): Promise<UpdateResult> {
    const { run, rollout, participant, olds, newInputs } = update;
    const { turn, ...prepared } = await rollout.prepare(participant, () => repairAndPrepare(update));
    const { outs, origin } = prepared;
    // The repair was all that could be done. Record a maintenance that is still due.
    if (turn === undefined) {
        if (outs.status === "unreachable") requireOtherWorkerChanges(run, olds, expandControllers(newInputs));
        const mayNeedMaintenance = outs.status !== "ready" || requestsMaintenance(outs, newInputs);
        return mayNeedMaintenance ? markMaintenancePending(update, prepared) : prepared;
    }
    const remaining = { ...update, olds: outs };
    if (turn.kind === "held" && turn.staysBehind) return { origin, ...(await stayBehind(remaining, turn.what)) };
    const result = turn.kind === "held" ? turn : await takeTurn(remaining, "prepared", turn);
    if (result.kind !== "finished")
        return markMaintenancePending(update, { origin, ...(await defer(remaining, result)) });
    rollout.hasChangedWorker ||= participant.kind === "worker";
    return { ...result, origin };
}

export function markMaintenancePending({ olds, newInputs }: UpdateRequest, result: UpdateResult): UpdateResult {
    return needsMaintenance(olds, newInputs) ? { ...result, outs: withPendingMaintenance(result.outs, olds) } : result;
}

/** Updates a follower without its upgrade. The rollout's warning gives the reason. */
function stayBehind(update: RollingUpdate, reason: string): Promise<UpdateResult> {
    const { run, olds } = update;
    const { targetVersion: skippedVersion, ...inputs } = update.newInputs;
    const entry = run.versions.find(inputs);
    if (entry !== undefined) entry.reason = reason;
    update.participant.log.line(`stays behind: ${reason}`, "quiet");
    const remaining = { ...update, newInputs: { ...inputs, skippedVersion } };
    return needsMaintenance(olds, inputs) ? upgradeOrMaintain(remaining) : updateOrDefer(remaining, "ordinary");
}

/**
 * Checks the node and, for an upgrade, copies the new k0s binary to the host. A node that is up to date or broken gets
 * a repair instead, and is prepared afterwards if the change is still due. Returns the node's outputs so far, and the
 * `turn` to wait for if the node is prepared.
 */
async function repairAndPrepare(
    update: RollingUpdate,
): Promise<UpdateResult & { readonly turn?: QueuedTurn | FollowerHold }> {
    const { run, olds, newInputs } = update;
    const outs = withoutPendingUpgrade(olds);
    const options = { isFollower: isFollower(newInputs) };
    const preparation = await prepareForRollout(newNode(run, expandControllers(newInputs), outs), options);
    if (preparation.kind !== "nothing-to-prepare") return { kind: "finished", outs, turn: preparation };

    const repairInputs = inputsForPreUpgradeRepair(preparation.version, outs, newInputs);
    const repaired = await updateOrDefer({ ...update, olds: outs, newInputs: repairInputs }, "repair");
    // A repair does not clear an interrupted maintenance, because it postpones the maintenance.
    const isRepaired = repaired.outs.drift.every(({ kind }) => kind === "maintenance-interrupted");
    const isStillDue = needsMaintenance(olds, newInputs) || needsUpgrade(repaired.outs, newInputs);
    if (!isRepaired || !isStillDue) return repaired;

    const turn = await prepareForRollout(newNode(run, expandControllers(newInputs), repaired.outs), {
        ...options,
        followsRepair: true,
    });
    return turn.kind === "nothing-to-prepare" ? repaired : { ...repaired, turn };
}

/** Leaves a blocked upgrade or maintenance to a later run, and applies the changes that need not wait. */
async function defer(
    update: RollingUpdate,
    { what, obstacles = [] }: Pick<BlockedTurn, "what" | "obstacles">,
): Promise<UpdateResult> {
    const { rollout, participant, olds, newInputs } = update;
    const isUpgrade = needsUpgrade(olds, newInputs);
    participant.log.warn(`${isUpgrade ? "upgrade" : "maintenance"} deferred: ${what}`);
    const remaining = { ...update, newInputs: inputsWhileDeferred(newInputs, olds, isUpgrade) };
    const result = needsHost(remaining) ? await updateOrDefer(remaining, "repair") : storeInputs(remaining);
    // A run that gets no worker done, and whose successor would not either, is not a success.
    for (const { refusal, ...obstacle } of rollout.hasChangedWorker ? [] : obstacles)
        rollout.obstacles.add(obstacle, toRefusedError({ ...refusal, adviceStatesEffect: true }, newInputs.host));
    return result;
}

/** Applies what cannot wait for a worker's upgrade, which follows later in this run. No controller restarts meanwhile. */
export async function postponeUpgrade(request: UpdateRequest): Promise<UpdateResult> {
    const olds = withoutPendingUpgrade(request.olds);
    const update = rollingUpdateOf({ ...request, olds, newInputs: inputsWhileDeferred(request.newInputs, olds, true) });
    const { rollout, participant } = update;
    if (!needsHost(update)) return storeInputs(update);
    return rollout.participate(participant, () => rollout.prepare(participant, () => updateOrDefer(update, "repair")));
}

function needsHost({ olds, newInputs }: UpdateRequest): boolean {
    return olds.status !== "ready" || !isStateOnlyChange(inputChangesOf(olds, expandControllers(newInputs)).changed);
}

/**
 * If `pendingResult` rejects, records the failure so that no other node of the cluster gets a turn. This includes a
 * failed check that changed nothing: continuing with the other nodes would leave the cluster half changed.
 */
function stopRolloutOnFailure<T>({ run, olds, newInputs }: UpdateRequest, pendingResult: Promise<T>): Promise<T> {
    return pendingResult.catch((error: unknown) => {
        run.failures.add(newInputs, olds.clusterId, { blocks: "turns", name: olds.nodeName });
        throw error;
    });
}

/**
 * If the `previous` result is a queue, waits there for the node's turn and attempts the work. Otherwise returns it.
 *
 * A blocked attempt is repeated whenever another node completes its update. For example, c1 cannot restart while c2 is
 * down, but this run may repair c2. The blocked result is returned once no other update is active.
 */
async function takeTurn(
    update: RollingUpdate,
    work: UpdateWork,
    previous: AttemptResult,
): Promise<UpdateResult | BlockedTurn> {
    const { rollout, participant } = update;
    if (previous.kind === "finished") rollout.recordCompletedUpdate();
    if (previous.kind !== "queued") return previous;
    const completedBefore = rollout.completedCount;
    const result = await rollout.runTurn(participant, previous.queue, () => attemptInTurn(update, work));
    if (result.kind !== "blocked") return takeTurn(update, work, result);
    if (!(await rollout.awaitProgress(participant, completedBefore)))
        for (const other of result.nodesToVerify ?? [])
            await rollout.verifyOnce(participant, other.nodeName, () => hasRecovered(update, other));
    return (await rollout.awaitProgress(participant, completedBefore)) ? takeTurn(update, work, previous) : result;
}

async function attemptInTurn(update: UpdateRequest, work: UpdateWork): Promise<AttemptResult> {
    const { run, olds } = update;
    const what = describeRolloutStop(run.failures.findBlockingNode(olds.clusterId, "turns"), olds.nodeName);
    if (what !== undefined) return { kind: "blocked", what, shouldRecheck: false };
    if (work === "ordinary" && awaitsLaterUpgrade(update))
        return {
            ...storeInputs({ ...update, newInputs: revertUnappliedInputs(update.newInputs, olds) }),
            isHandedOver: true,
        };
    const attempt = updateOnHost(update, { work, hasTurn: true });
    // The failure must be on record before the queue admits the next node.
    return work === "prepared" ? stopRolloutOnFailure(update, attempt) : attempt;
}

/**
 * True if Pulumi planned this worker before its controllers' upgrade, which it follows later in the run. Its new
 * settings wait for that restart, because the old k0s may reject them.
 */
function awaitsLaterUpgrade({ run, olds, newInputs }: UpdateRequest): boolean {
    const settings = previousSettingsIfChanged(inputChangesOf(olds, expandControllers(newInputs)));
    return settings !== undefined && run.versions.find({ ...newInputs })?.isHandedOver === true;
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
    const target = upgradeTarget(repairInputs);
    if (target === undefined || !movesToContainerd2(version ?? outs.k0sVersion ?? "", target)) return repairInputs;
    const otherFiles = Object.entries(repairInputs.files).filter(([path]) => !isContainerdDropIn(path));
    const dropIns = Object.entries(inputsFromOutputs(outs).files).filter(([path]) => isContainerdDropIn(path));
    return { ...repairInputs, files: Object.fromEntries([...otherFiles, ...dropIns]) };
}

/** Warns if the node does not run its target version after an operation. */
export function reportVersionMismatch(outs: NodeOutputs): NodeOutputs {
    const { k0sVersion } = outs;
    const targetVersion = upgradeTarget(outs);
    if (isFollower(outs) && !needsUpgrade(outs, outs)) return { ...outs, targetVersion: undefined };
    if (targetVersion === undefined || k0sVersion === undefined || k0sVersion === targetVersion) return outs;
    const advice = isOlder(k0sVersion, targetVersion)
        ? `\`pulumi up\` upgrades it once nothing defers it (${documentPath("upgrades.md")}#deferred-nodes).`
        : "It is not downgraded.";
    logOf(inputsFromOutputs(outs)).warn(
        formatMessage({ what: `the node runs k0s ${k0sVersion}, not ${targetVersion}`, advice }),
    );
    return withPendingUpgrade(outs);
}
