import type { Deadline } from "../../basics/deadline";
import { bestEffort } from "../../basics/best-effort";
import { appendCompletedIds } from "../../decide/plans/plan-maintenance";
import { ownershipMarkerOf } from "../../decide/state/identity";
import { findNodeOrEtcdMember } from "../../decide/state/unfinished-update";
import type { NodeInputs } from "../../model/inputs";
import {
    hashMaintenanceId,
    type RemainingMaintenance,
    MAINTENANCE_IDS_ANNOTATION,
    requestedMaintenanceHashes,
} from "../../model/maintenance";
import { type HostOperation, nodeInCluster } from "../operation";
import { writeMaintenanceRecord } from "../record-operation";
import { annotateNodeOrMember } from "../record-update";
import { stage } from "../stage";
import { COMMAND_SECONDS } from "../timing";

/**
 * Records the started maintenance in the marker (pulumi-mke's state file on the host), so that a later run can resume
 * it.
 */
export const recordMaintenance = stage(
    "recording the maintenance",
    COMMAND_SECONDS,
    async (operation: HostOperation, deadline: Deadline) => {
        await operation.heldLock.assertHeld();
        await recordCurrentMaintenance(operation, {}, deadline);
    },
);

/**
 * Records the host's boot ID once the commands have succeeded. A later run skips the commands, and reboots only if the
 * boot ID is unchanged.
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
    return writeMaintenanceRecord(
        operation,
        { done, current: { id: operation.inputs.maintenance?.id ?? "", ...extraFields } },
        deadline,
    );
}

/** Records `maintenance.id` as completed on the host, so that no later run repeats it. */
export const completeMaintenance = stage(
    "completing the maintenance",
    COMMAND_SECONDS,
    async (operation: HostOperation, { completionRecord }: RemainingMaintenance, deadline: Deadline) => {
        await operation.heldLock.assertHeld();
        await writeMaintenanceRecord(operation, completionRecord, deadline);
    },
);

/**
 * If the user has removed the `maintenance` input, records its last ID as completed, so that restoring the input
 * triggers no maintenance.
 */
export function recordRemovedMaintenanceId(
    { inputs, hostFacts, progress }: HostOperation,
    { maintenance: previousMaintenance }: NodeInputs,
): void {
    if (previousMaintenance === undefined || inputs.maintenance !== undefined) return;
    const record = progress.maintenance ?? ownershipMarkerOf(hostFacts)?.maintenance;
    progress.maintenance = { ...record, done: appendCompletedIds(record?.done ?? [], previousMaintenance.id) };
}

/**
 * Annotates the node with the history of its maintenance IDs, so that a node that joins later can recognise a revert to
 * an older ID.
 */
export async function publishMaintenanceIds(
    operation: HostOperation,
    { completionRecord }: RemainingMaintenance,
): Promise<void> {
    const annotatedIds = requestedMaintenanceHashes(findNodeOrEtcdMember(nodeInCluster(operation)));
    const ids = appendCompletedIds(annotatedIds, ...completionRecord.done.map(hashMaintenanceId));
    if (ids.length > 1 && ids.join() !== annotatedIds.join())
        await bestEffort(annotateNodeOrMember(operation, { [MAINTENANCE_IDS_ANNOTATION]: ids.join() }));
}
