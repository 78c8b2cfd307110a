import type { NodeDeleteContext } from "../../model/handover";
import { findKeyInComponent } from "../../model/intent";
import type { Run } from "../../run/run";
import { inputsFromOutputs, type NodeOutputs } from "../../state/outputs";

/**
 * Collects what the safety checks of a delete need to know about the rest of this Pulumi run: declared nodes, failures
 * and replacements.
 */
export function deleteContextOf({ program, failures }: Run, node: NodeOutputs): NodeDeleteContext {
    // Find the component resource that the node belonged to. `findComponentThatDropped` learns of components when
    // Pulumi checks their nodes, so it misses one whose host list is now empty. `groups()` includes those too.
    const group = program
        .groups()
        .find(({ prefix, isComponent }) => isComponent && findKeyInComponent(prefix, node) !== undefined);
    return {
        node,
        controllers: inputsFromOutputs(node).cluster.controllers.map(({ host }) => host),
        declaredNodes: program.nodes(),
        failures: failures.all,
        successor: program.resourceOf(node),
        isDeletedFirst: program.findDeleteBeforeReplace(node) !== undefined,
        // A cascade: Pulumi deletes nodes because a resource that they depend on is being replaced.
        cascade: program.cascades.findCascade(node),
        component: (program.findComponentThatDropped(node) ?? group)?.prefix,
    };
}
