import type { NodeDeleteContext } from "../../model/drains/handover";
import { findKeyInComponent } from "../../model/program/intent";
import type { Run } from "../../run/run";
import { inputsFromOutputs, type NodeOutputs } from "../../state/outputs";

/**
 * Pulumi does not tell a provider why a resource is deleted. A delete of worker w1 may be a scale-down, half of a
 * replacement, or part of `pulumi destroy`, and each case needs different safety checks. This function collects the
 * facts that distinguish those cases.
 *
 * `program` records what the user's Pulumi program currently declares. `node` is the state of the node to delete.
 */
export function deleteContextOf({ program, failures }: Run, node: NodeOutputs): NodeDeleteContext {
    // Find the component resource (control plane or worker pool) that the node belonged to. `groups()` lists the
    // declared components and standalone nodes. A component is identified by the `prefix` of its children's IDs.
    const group = program
        .groups()
        .find(({ prefix, isComponent }) => isComponent && findKeyInComponent(prefix, node) !== undefined);
    return {
        node,
        controllers: inputsFromOutputs(node).cluster.controllers.map(({ host }) => host),
        declaredNodes: program.nodes(),
        standings: program.readStandings?.(),
        deletedNodes: program.deletedNodesOf(node.clusterId),
        failures: failures.all,
        // If the program still declares the node's resource, then this delete is part of replacing that resource.
        successor: program.resourceOf(node),
        isDeletedFirst: program.findDeleteBeforeReplace(node) !== undefined,
        // Set if Pulumi deletes the node because a dependency, such as the node's VM, is being replaced.
        cascade: program.cascades.findCascade(node),
        // `findComponentThatDropped` knows a component only after Pulumi has called `check` on one of its children. A
        // component with an empty `hosts` list has no children, so `group` is needed as the fallback.
        component: (program.findComponentThatDropped(node) ?? group)?.prefix,
    };
}
