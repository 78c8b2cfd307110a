import type { Deadline } from "../../basics/deadline";
import { optional } from "../../basics/optional";
import { withIds } from "../../decide/plans/plan-maintenance";
import { markerOf } from "../../decide/state/identity";
import { annotatedObject } from "../../decide/state/unfinished-turn";
import type { NodeInputs } from "../../model/inputs";
import { digestOfId, type Maintenance, MAINTENANCE_IDS_ANNOTATION, requestedIds } from "../../model/maintenance";
import { type HostOperation, nodeInCluster } from "../operation";
import { writeMaintenanceRecord } from "../record-operation";
import { annotateProgress } from "../record-turn";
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
        await operation.held.assertHeld();
        await noteCurrent(operation, {}, deadline);
    },
);

/**
 * Records the host's boot ID once the commands have succeeded. A later run skips the commands, and reboots only if the
 * boot ID is unchanged.
 */
export function noteCommandsDone(operation: HostOperation, deadline: Deadline): Promise<void> {
    return noteCurrent(operation, { bootId: operation.hostFacts.bootId ?? "" }, deadline);
}

function noteCurrent(operation: HostOperation, more: { readonly bootId?: string }, deadline: Deadline): Promise<void> {
    const { done = [] } = markerOf(operation.hostFacts)?.maintenance ?? {};
    return writeMaintenanceRecord(
        operation,
        { done, current: { id: operation.inputs.maintenance?.id ?? "", ...more } },
        deadline,
    );
}

/** Records `maintenance.id` as completed on the host, so that no later run repeats it. */
export const completeMaintenance = stage(
    "completing the maintenance",
    COMMAND_SECONDS,
    async (operation: HostOperation, { completed }: Maintenance, deadline: Deadline) => {
        await operation.held.assertHeld();
        await writeMaintenanceRecord(operation, completed, deadline);
    },
);

/**
 * If the user has removed the `maintenance` input, records its last ID as completed, so that restoring the input
 * triggers no maintenance.
 */
export function rememberRemovedId(
    { inputs, hostFacts, progress }: HostOperation,
    { maintenance: old }: NodeInputs,
): void {
    if (old === undefined || inputs.maintenance !== undefined) return;
    const record = progress.maintenance ?? markerOf(hostFacts)?.maintenance;
    progress.maintenance = { ...record, done: withIds(record?.done ?? [], old.id) };
}

/**
 * Annotates the node with the history of its maintenance IDs, so that a node that joins later can recognise a revert to
 * an older ID.
 */
export async function publishIds(operation: HostOperation, { completed }: Maintenance): Promise<void> {
    const known = requestedIds(annotatedObject(nodeInCluster(operation)));
    const ids = withIds(known, ...completed.done.map(digestOfId));
    if (ids.length > 1 && ids.join() !== known.join())
        await optional(annotateProgress(operation, { [MAINTENANCE_IDS_ANNOTATION]: ids.join() }));
}
