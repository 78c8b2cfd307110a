import { openHost } from "../../adapters/ssh/pool";
import { Deadline } from "../../basics/deadline";
import { silentLog } from "../../basics/log";
import { optional } from "../../basics/optional";
import { connectCluster } from "../../cluster/helper";
import { withLogins } from "../../inputs/controllers";
import { shareAddress } from "../../model/addresses";
import type { GivenInputs, NodeInputs } from "../../model/inputs";
import { otherClusterError } from "../../model/refusals";
import { upgradeTarget } from "../../model/upgrade";
import type { Run } from "../../run/run";
import { withUnappliedSecret } from "../../state/deferred-update";
import { inputsOf, type NodeOutputs } from "../../state/outputs";
import { needsMaintenance } from "../../state/pending-maintenance";
import { briefSeconds } from "../reconcile/target";
import { retireOldControllers } from "../upgrade/retire-controllers";
import {
    converge,
    needsUpgrade,
    ONLY_REPAIR,
    rolloutEntryOf,
    reportVersion,
    stoppingOnFailure,
    withScheduledWork,
} from "./in-rollout";
import { changesOnlyStored, storeInputs, type Updated } from "./on-host";

/**
 * Finishes an interrupted join, repairs drift, applies changed inputs and upgrades k0s. The plan comes from the node's
 * current condition, so outdated `drift` in the state causes no change.
 */
export async function update(run: Run, id: string, olds: NodeOutputs, given: GivenInputs): Promise<Updated> {
    const inputs = withLogins(given);
    await requireSameCluster(olds, inputs);
    const upgrades = needsUpgrade(olds, given);
    if (olds.status === "joining" || upgrades) await retireOldControllers(run, inputs);
    const request = { run, id, olds, given };
    const rolloutEntry = rolloutEntryOf(request);
    const { rollout, self } = rolloutEntry;
    let updated: Updated;
    // An interrupted join is not queued in the rolling update. It is ordered with the other joins instead.
    if (olds.status === "joining") updated = await converge(rolloutEntry, request, ONLY_REPAIR);
    else if (upgrades || needsMaintenance(olds, given))
        updated = await rollout.participate(self, () =>
            stoppingOnFailure(request, withScheduledWork(rolloutEntry, request)),
        );
    else if (isStateOnlyUpdate(olds, inputs)) updated = storeInputs(request);
    else updated = await rollout.participate(self, () => converge(rolloutEntry, request, ["upgrade"]));
    return { ...updated, outs: withUnappliedSecret(reportVersion(updated.outs), given) };
}

function isStateOnlyUpdate(olds: NodeOutputs, news: NodeInputs): boolean {
    // In-place upgrades were switched off. Contact the cluster to find out whether that leaves an upgrade half
    // finished.
    if (news.role !== "worker" && upgradeTarget(olds) !== undefined && upgradeTarget(news) === undefined) return false;
    // A user who switches to `adopt: "takeOver"` expects this update to take ownership of the host.
    if (news.adopt === "takeOver" && olds.adopt !== "takeOver" && olds.status === "ready") return false;
    return olds.status === "ready" && olds.drift.length === 0 && changesOnlyStored(olds, news);
}

/**
 * Refuses an update whose newly listed controllers belong to another cluster (safety.md 1). Without this check, the
 * update would skip them, reach the old cluster through addresses in the state, and store a list that no later run can
 * use. If none of them responds, this check passes.
 */
export async function requireSameCluster(olds: NodeOutputs, inputs: NodeInputs): Promise<void> {
    const hostsOf = ({ cluster }: NodeInputs): string[] => cluster.controllers.map(({ host }) => host);
    if (olds.clusterId === undefined || shareAddress(hostsOf(inputs), hostsOf(inputsOf(olds)))) return;
    const request = { candidates: inputs.cluster.controllers, target: undefined, pins: {}, openHost, log: silentLog };
    const listed = await optional(connectCluster(request, Deadline.afterSeconds(briefSeconds(inputs))));
    listed?.close();
    const clusterId = listed?.helperFacts.clusterId ?? olds.clusterId;
    if (clusterId !== olds.clusterId) throw otherClusterError(olds, clusterId);
}
