import { describeMaintenance } from "../decide/rollout/plan-maintenance";
import type { InputChanges } from "../decide/tasks/changes";
import { separateEdits } from "../decide/tasks/edits";
import type { Facts } from "../decide/tasks/facts";
import type { NodeUpdate } from "../decide/tasks/update";
import { isOperationDrift } from "../model/drift";
import { summarizeDrift } from "../model/drift-sentences";

/** What an in-place update does to its node, in the words of the live preview. */
export function describeWork(
    { upgrade, maintenance, rollback, repair, changes }: NodeUpdate,
    facts: Facts,
    inputChanges: InputChanges,
): string {
    const { nodeName } = facts;
    const work = [
        upgrade && `upgrades ${nodeName} from ${upgrade.from} to ${upgrade.to}`,
        rollback && `rolls ${nodeName} back to ${rollback.to}, if that is safe`,
        maintenance && describeMaintenance(maintenance, nodeName),
    ].filter((part) => part !== undefined);
    const { edited, drift } = separateEdits(facts, repair.drift, inputChanges);
    // The upgrade or maintenance covers the drift of its own interruption.
    const repaired = work.length > 0 ? drift.filter((entry) => !isOperationDrift(entry)) : drift;
    if (edited.length > 0 && work.length === 0)
        work.push(`applies ${edited.map((name) => `\`${name}\``).join(", ")} to ${nodeName}`);
    if (repaired.length > 0) work.push(`repairs ${nodeName}: ${summarizeDrift(repaired)}`);
    if (work.length === 0 && changes.restart) return `restarts k0s on ${nodeName}`;
    return work.join(" and ") || `${nodeName} is healthy and can be updated`;
}
