import type { DeleteInRun } from "../../model/handover";
import { keyIn } from "../../model/intent";
import type { Run } from "../../run/run";
import { inputsOf, type NodeOutputs } from "../../state/outputs";

/**
 * Collects what the safety checks of a delete need to know about the rest of this Pulumi run: declared nodes, failures
 * and replacements.
 */
export function deleteInRun({ program, failures }: Run, node: NodeOutputs): DeleteInRun {
    // A component with an empty host list has no child for Pulumi to check, so `droppedBy` does not know it. Search all
    // declared groups too.
    const group = program.groups().find(({ prefix, isComponent }) => isComponent && keyIn(prefix, node) !== undefined);
    return {
        node,
        controllers: inputsOf(node).cluster.controllers.map(({ host }) => host),
        declared: program.nodes(),
        failures: failures.all,
        successor: program.resourceOf(node),
        isDeletedFirst: program.deletedFirst(node) !== undefined,
        cascade: program.cascades.of(node),
        component: (program.droppedBy(node) ?? group)?.prefix,
    };
}
