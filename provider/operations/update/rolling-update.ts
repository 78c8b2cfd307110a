/**
 * Runs an update as part of the cluster's rolling update. An update that disrupts a healthy node waits for its "turn":
 * its permission to take the node out of service. If it stays blocked, it is "deferred": it succeeds with a warning,
 * and its changes are left for a later run (safety.md 36).
 */
import { documentPath } from "../../basics/docs-path";
import { describeRolloutStop } from "../../decide/plans/turn-blockers";
import { expandControllers } from "../../inputs/controllers";
import { imageBundlesOf, isImageBundle } from "../../model/image-bundles";
import { type StoredInputs, nodeKindOf } from "../../model/inputs";
import { isOlder } from "../../model/k0s-version";
import { INTERRUPTED_MAINTENANCE, requestsMaintenance } from "../../model/maintenance";
import { INTERRUPTED_SETTINGS, UNVERIFIED_CHANGE, type TurnKind } from "../../model/rollout-turn";
import { INTERRUPTED_UPGRADE, isContainerdDropIn, movesToContainerd2, upgradeTarget } from "../../model/upgrade";
import type { Participant, Rollout, TurnQueue } from "../../run/rollout";
import { DEFERRED_UPDATE, revertUnappliedInputs } from "../../state/deferred-update";
import { isStateOnlyChange } from "../../state/diff";
import { FAILED_UPDATE } from "../../state/failed-update";
import { inputsFromOutputs, type NodeOutputs, withAddedDrift } from "../../state/outputs";
import { needsMaintenance, withoutNewMaintenance, withPendingMaintenance } from "../../state/pending-maintenance";
import { withoutPendingUpgrade, withPendingUpgrade } from "../../state/pending-upgrade";
import { newNode } from "../reconcile/session";
import { logOf } from "../reconcile/target";
import { prepareForRollout } from "../upgrade/prepare";
import { storeInputs, type UpdateResult, updateOnHost, type UpdateRequest } from "./update-attempt";
import { inputEditOf } from "./repair";
import type { BlockedTurn } from "./rollout-turn";

export function needsUpgrade({ status, k0sVersion, drift }: NodeOutputs, newInputs: StoredInputs): boolean {
    const targetVersion = upgradeTarget(newInputs);
    if (targetVersion === undefined || status === "joining") return false;
    return k0sVersion === undefined || isOlder(k0sVersion, targetVersion) || drift.includes(INTERRUPTED_UPGRADE);
}

/**
 * Entries of the `drift` output that indicate a failed or interrupted update. Such a node is updated before the others.
 */
const FAILURE_DRIFT = [
    FAILED_UPDATE,
    INTERRUPTED_SETTINGS,
    INTERRUPTED_UPGRADE,
    INTERRUPTED_MAINTENANCE,
    UNVERIFIED_CHANGE,
];
/** The kinds of work to postpone so that an update only repairs the node. */
export const POSTPONE_ALL_BUT_REPAIR: readonly TurnKind[] = ["upgrade", "maintenance"];

/** A node's place in its cluster's rollout. */
interface RolloutEntry {
    readonly rollout: Rollout;
    readonly participant: Participant;
    /** The node whose failure has stopped the rollout. */
    readonly findFailedNode: () => string | undefined;
}

export function rolloutEntryOf({ run, olds, newInputs }: UpdateRequest): RolloutEntry {
    const { nodeName, clusterId, drift } = olds;
    const hasFailed = drift.some((line) => FAILURE_DRIFT.includes(line));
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
 * Runs an update without an upgrade or a new maintenance. A blocked update is deferred rather than failed, because
 * after a failure Pulumi starts no further step, including one that might unblock it.
 */
export async function updateOrDefer(
    rolloutEntry: RolloutEntry,
    request: UpdateRequest,
    postponed: readonly TurnKind[],
): Promise<UpdateResult> {
    const attempt = (hasTurn: boolean): ReturnType<typeof updateOnHost> =>
        updateOnHost(request, { postponed, hasTurn });
    const result = await runInRolloutTurn(rolloutEntry, await attempt(false), () => attempt(true));
    if ("outs" in result) return result;
    rolloutEntry.participant.log.warn(
        `update deferred: ${result.what.replace(/\.$/, "")}; run \`pulumi up\` again afterwards`,
    );
    const { outs } = storeInputs({ ...request, newInputs: revertUnappliedInputs(request.newInputs, request.olds) });
    return { outs: outs.drift.includes(DEFERRED_UPDATE) ? outs : withAddedDrift(outs, DEFERRED_UPDATE) };
}

/** Runs an upgrade or a maintenance: repairs the node if necessary, prepares it, and applies the change in its turn. */
export async function runUpgradeOrMaintenance(
    rolloutEntry: RolloutEntry,
    request: UpdateRequest,
): Promise<UpdateResult> {
    const { rollout, participant } = rolloutEntry;
    const { run, olds, newInputs } = request;
    const [isUpgrade, isMaintenance] = [needsUpgrade(olds, newInputs), needsMaintenance(olds, newInputs)];
    const markMaintenancePending = ({ outs, origin }: UpdateResult): UpdateResult => ({
        origin,
        outs: isMaintenance ? withPendingMaintenance(outs, olds) : outs,
    });
    let current: UpdateResult = { outs: withoutPendingUpgrade(olds) };
    const prepareNode = (): ReturnType<typeof prepareForRollout> =>
        prepareForRollout(newNode(run, expandControllers(newInputs), current.outs));

    const queue = await rollout.prepare(participant, async () => {
        const preparation = await prepareNode();
        // A result with `group` is the queue to wait in. Without one, the node may first need a repair.
        if ("group" in preparation) return preparation;
        current = await updateOrDefer(
            rolloutEntry,
            {
                ...request,
                olds: current.outs,
                newInputs: inputsForPreUpgradeRepair(preparation.version, current.outs, newInputs),
            },
            POSTPONE_ALL_BUT_REPAIR,
        );
        const isRepaired = current.outs.drift.every((line) => line === INTERRUPTED_MAINTENANCE);
        return isRepaired && (isMaintenance || needsUpgrade(current.outs, newInputs)) ? prepareNode() : preparation;
    });
    const { outs, origin } = current;
    if (!("group" in queue))
        return outs.status !== "ready" || requestsMaintenance(outs, newInputs)
            ? markMaintenancePending(current)
            : current;

    const drift = isUpgrade ? INTERRUPTED_UPGRADE : INTERRUPTED_MAINTENANCE;
    const result = await runInRolloutTurn(rolloutEntry, queue, () =>
        stopRolloutOnFailure(
            request,
            updateOnHost({ ...request, olds: outs }, { postponed: [], hasTurn: true }, drift),
        ),
    );
    if ("outs" in result) return { ...result, origin };
    participant.log.warn(`${isUpgrade ? "upgrade" : "maintenance"} deferred: ${result.what}`);
    const remainingRequest = { ...request, olds: outs, newInputs: inputsWhileDeferred(newInputs, outs, isUpgrade) };
    const hasWork =
        outs.status !== "ready" ||
        !isStateOnlyChange(inputEditOf(outs, expandControllers(remainingRequest.newInputs)).changed);
    return markMaintenancePending(
        hasWork
            ? await updateOrDefer(rolloutEntry, remainingRequest, POSTPONE_ALL_BUT_REPAIR)
            : { ...storeInputs(remainingRequest), origin },
    );
}

/**
 * Makes any error stop the rollout of an upgrade or maintenance, even a refusal that changed nothing, so that the
 * cluster is not left half changed.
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

type DeferredUpdate = Pick<BlockedTurn, "what">;

/**
 * If `initialResult` is a queue, waits there for the node's turn and runs `attempt`; otherwise returns `initialResult`.
 * A blocked attempt (a result with a reason in `what`) is repeated whenever another node of this run has completed its
 * update.
 */
async function runInRolloutTurn(
    { rollout, participant, findFailedNode }: RolloutEntry,
    initialResult: UpdateResult | DeferredUpdate | TurnQueue,
    attempt: () => Promise<UpdateResult | DeferredUpdate | TurnQueue>,
): Promise<UpdateResult | DeferredUpdate> {
    const attemptUnlessStopped: typeof attempt = async () => {
        const failedNode = findFailedNode() ?? participant.nodeName;
        return failedNode === participant.nodeName ? attempt() : { what: describeRolloutStop(failedNode) };
    };
    let result = initialResult;
    while ("group" in result) {
        const completedBefore = rollout.completedCount;
        const attemptResult = await rollout.runTurn(participant, result, attemptUnlessStopped);
        if (!("what" in attemptResult) || !(await rollout.awaitProgress(participant, completedBefore)))
            result = attemptResult;
    }
    if ("outs" in result) rollout.noteProgress();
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
 * The inputs for a repair that precedes an upgrade. The node still runs `version`, so it keeps its old containerd
 * drop-ins if the new ones are for containerd 2, which would break containerd 1.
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
