import type { DeleteInRun } from "../../model/handover";
import { keyIn } from "../../model/intent";
import type { Run } from "../../run/run";
import { inputsOf, type NodeOutputs } from "../../state/outputs";

/** What the run knows by now about the delete of this stored node. */
export function deleteInRun({ program, failures }: Run, node: NodeOutputs): DeleteInRun {
    // A component without hosts appears only in the manifest.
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
