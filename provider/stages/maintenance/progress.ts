import type { Deadline } from "../../basics/deadline";
import { markerOf } from "../../decide/state/identity";
import { type Maintenance, MAINTENANCE_ANNOTATION } from "../../model/maintenance";
import type { HostOperation } from "../operation";
import { noteMaintenance } from "../record-operation";
import { stage } from "../stage";
import { COMMAND_SECONDS } from "../timing";
import { annotateProgress } from "../upgrade/progress";

/** The marker lets a later run resume, and the annotation holds the other nodes back. */
export const recordMaintenance = stage(
    "recording the maintenance",
    COMMAND_SECONDS,
    async (operation: HostOperation, { from }: Maintenance, deadline: Deadline) => {
        await operation.held.prove();
        if (from === "commands") await noteCurrent(operation, {}, deadline);
        await annotateProgress(operation, { [MAINTENANCE_ANNOTATION]: "true" });
    },
);

/** From here on, a later run does not repeat the commands, and reboots the host only if its boot ID is still this one. */
export function noteCommandsDone(operation: HostOperation, deadline: Deadline): Promise<void> {
    return noteCurrent(operation, { bootId: operation.hostFacts.bootId ?? "" }, deadline);
}

function noteCurrent(operation: HostOperation, more: { readonly bootId?: string }, deadline: Deadline): Promise<void> {
    const { done = [] } = markerOf(operation.hostFacts)?.maintenance ?? {};
    return noteMaintenance(
        operation,
        { done, current: { id: operation.inputs.maintenance?.id ?? "", ...more } },
        deadline,
    );
}

/** Releases the nodes that wait for this one. */
export const completeMaintenance = stage(
    "completing the maintenance",
    COMMAND_SECONDS,
    async (operation: HostOperation, { completed }: Maintenance, deadline: Deadline) => {
        await operation.held.prove();
        await noteMaintenance(operation, completed, deadline);
        await annotateProgress(operation, { [MAINTENANCE_ANNOTATION]: null });
    },
);
