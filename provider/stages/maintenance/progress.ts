/**
 * A "maintenance" drains a node, runs the user's commands on the host (such as OS updates), and may reboot the host. It
 * runs once for each new value of the input `maintenance.id`.
 *
 * A killed run saves no Pulumi state, so progress is recorded in the marker. There, `done` lists the completed IDs, and
 * `current` describes the unfinished maintenance.
 */
import type { Deadline } from "../../basics/deadline";
import { bestEffort } from "../../basics/best-effort";
import { appendCompletedIds } from "../../decide/rollout/plan-maintenance";
import { ownershipMarkerOf } from "../../decide/identity/identity";
import { findNodeOrEtcdMember } from "../../decide/rollout/unfinished-update";
import type { NodeInputs } from "../../model/inputs";
import {
    hashMaintenanceId,
    type RemainingMaintenance,
    MAINTENANCE_IDS_ANNOTATION,
    requestedMaintenanceHashes,
} from "../../model/rollout/maintenance";
import { type HostOperation, nodeInCluster } from "../operation";
import { currentMarker, updateMarker } from "../record-operation";
import { annotateNodeOrMember } from "../record-update";
import { stage } from "../stage";
import { COMMAND_SECONDS } from "../timing";
import { clearUpgradeRecordIfDone } from "../upgrade/progress";

/** Records that the maintenance has started, so that a later run can resume it. */
export const recordMaintenance = stage(
    "recording the maintenance",
    COMMAND_SECONDS,
    async (operation: HostOperation, deadline: Deadline) => {
        await operation.heldLock.assertHeld();
        await recordCurrentMaintenance(operation, {}, deadline);
    },
);

/**
 * Records that the commands have succeeded, by saving the kernel's boot ID. A run that resumes the maintenance then
 * skips the commands. If the boot ID has changed, the host has already rebooted, so that run skips the reboot too.
 */
export function recordCommandsDone(operation: HostOperation, deadline: Deadline): Promise<void> {
    return recordCurrentMaintenance(operation, { bootId: operation.hostFacts.bootId ?? "" }, deadline);
}

function recordCurrentMaintenance(
    operation: HostOperation,
    extraFields: { readonly bootId?: string },
    deadline: Deadline,
): Promise<void> {
    const { done = [] } = ownershipMarkerOf(operation.hostFacts)?.maintenance ?? {};
    const current = { id: operation.inputs.maintenance?.id ?? "", ...extraFields };
    return updateMarker(operation, { maintenance: { done, current } }, deadline);
}

/** Records `maintenance.id` as completed on the host, so that no later run repeats it. */
export const completeMaintenance = stage(
    "completing the maintenance",
    COMMAND_SECONDS,
    async (operation: HostOperation, { completionRecord }: RemainingMaintenance, deadline: Deadline) => {
        await operation.heldLock.assertHeld();
        // The commands may have upgraded k0s.
        if (operation.kind === "controller") await bestEffort(clearUpgradeRecordIfDone(operation));
        await updateMarker(operation, { maintenance: completionRecord }, deadline);
    },
);

/**
 * If the user has removed the `maintenance` input, marks its last ID as completed. Adding the input back with that ID
 * then triggers no maintenance. The next write of the marker saves this change.
 */
export function recordRemovedMaintenanceId(operation: HostOperation, { maintenance: previous }: NodeInputs): void {
    if (previous === undefined || operation.inputs.maintenance !== undefined) return;
    const record = currentMarker(operation).maintenance;
    operation.progress.marker.maintenance = { ...record, done: appendCompletedIds(record?.done ?? [], previous.id) };
}

/**
 * Publishes the hashes of this node's maintenance IDs, oldest first, in an annotation on its Node or EtcdMember.
 *
 * Reverting to an earlier ID must not trigger a maintenance. For example, w1 goes from "jan" to "feb", w2 joins with
 * "feb", and the user then reverts to "jan". Because w2 has never seen "jan", only w1's history shows that "jan" is
 * old.
 */
export async function publishMaintenanceIds(
    operation: HostOperation,
    { completionRecord }: RemainingMaintenance,
): Promise<void> {
    const annotatedIds = requestedMaintenanceHashes(findNodeOrEtcdMember(nodeInCluster(operation)));
    const ids = appendCompletedIds(annotatedIds, ...completionRecord.done.map(hashMaintenanceId));
    // Other nodes need only the order of the IDs, so a single ID is not worth publishing.
    if (ids.length > 1 && ids.join() !== annotatedIds.join())
        await bestEffort(annotateNodeOrMember(operation, { [MAINTENANCE_IDS_ANNOTATION]: ids.join() }));
}
