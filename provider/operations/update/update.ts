import { openHost } from "../../adapters/ssh/pool";
import { Deadline } from "../../basics/deadline";
import { silentLog } from "../../basics/log";
import { bestEffort } from "../../basics/best-effort";
import { connectCluster } from "../../cluster/helper";
import { expandControllers } from "../../inputs/controllers";
import { haveCommonAddress } from "../../model/addresses";
import type { StoredInputs, NodeInputs } from "../../model/inputs";
import { otherClusterError } from "../../model/refusals";
import { upgradeTarget } from "../../model/upgrade";
import type { Run } from "../../run/run";
import { markRetainedInputsSecret } from "../../state/deferred-update";
import { inputsFromOutputs, type NodeOutputs } from "../../state/outputs";
import { needsMaintenance } from "../../state/pending-maintenance";
import { shortTimeoutSeconds } from "../reconcile/target";
import { retireOldControllers } from "../upgrade/retire-controllers";
import {
    updateOrDefer,
    needsUpgrade,
    POSTPONE_ALL_BUT_REPAIR,
    rolloutEntryOf,
    reportVersionMismatch,
    stopRolloutOnFailure,
    runUpgradeOrMaintenance,
} from "./rolling-update";
import { changesOnlyStateInputs, storeInputs, type UpdateResult } from "./update-attempt";

/**
 * Finishes an interrupted join, repairs drift, applies changed inputs and upgrades k0s. The plan comes from the node's
 * current condition, so outdated `drift` in the state causes no change.
 */
export async function update(run: Run, id: string, olds: NodeOutputs, newInputs: StoredInputs): Promise<UpdateResult> {
    const inputs = expandControllers(newInputs);
    await requireSameCluster(olds, inputs);
    const isUpgrade = needsUpgrade(olds, newInputs);
    if (olds.status === "joining" || isUpgrade) await retireOldControllers(run, inputs);
    const request = { run, id, olds, newInputs };
    const rolloutEntry = rolloutEntryOf(request);
    const { rollout, participant } = rolloutEntry;
    let result: UpdateResult;
    // An interrupted join is not queued in the rolling update. It is ordered with the other joins instead.
    if (olds.status === "joining") result = await updateOrDefer(rolloutEntry, request, POSTPONE_ALL_BUT_REPAIR);
    else if (isUpgrade || needsMaintenance(olds, newInputs))
        result = await rollout.participate(participant, () =>
            stopRolloutOnFailure(request, runUpgradeOrMaintenance(rolloutEntry, request)),
        );
    else if (isStateOnlyUpdate(olds, inputs)) result = storeInputs(request);
    else result = await rollout.participate(participant, () => updateOrDefer(rolloutEntry, request, ["upgrade"]));
    return { ...result, outs: markRetainedInputsSecret(reportVersionMismatch(result.outs), newInputs) };
}

function isStateOnlyUpdate(olds: NodeOutputs, news: NodeInputs): boolean {
    // In-place upgrades were switched off. Contact the cluster to find out whether that leaves an upgrade half
    // finished.
    if (news.role !== "worker" && upgradeTarget(olds) !== undefined && upgradeTarget(news) === undefined) return false;
    // A user who switches to `adopt: "takeOver"` expects this update to take ownership of the host.
    if (news.adopt === "takeOver" && olds.adopt !== "takeOver" && olds.status === "ready") return false;
    return olds.status === "ready" && olds.drift.length === 0 && changesOnlyStateInputs(olds, news);
}

/**
 * Refuses an update whose newly listed controllers belong to another cluster (safety.md 1). Without this check, the
 * update would skip them, reach the old cluster through addresses in the state, and store a list that no later run can
 * use. If none of them responds, this check passes.
 */
export async function requireSameCluster(olds: NodeOutputs, inputs: NodeInputs): Promise<void> {
    const hostsOf = ({ cluster }: NodeInputs): string[] => cluster.controllers.map(({ host }) => host);
    if (olds.clusterId === undefined || haveCommonAddress(hostsOf(inputs), hostsOf(inputsFromOutputs(olds)))) return;
    const request = { candidates: inputs.cluster.controllers, target: undefined, pins: {}, openHost, log: silentLog };
    const listedCluster = await bestEffort(connectCluster(request, Deadline.afterSeconds(shortTimeoutSeconds(inputs))));
    listedCluster?.close();
    const clusterId = listedCluster?.helperFacts.clusterId ?? olds.clusterId;
    if (clusterId !== olds.clusterId) throw otherClusterError(olds, clusterId);
}
