import type { NodeDeleteContext } from "../../model/drains/handover";
import { isFellowController } from "../../model/program/cascade";
import { findKeyInComponent } from "../../model/program/intent";
import type { Run } from "../../run/run";
import { inputsFromOutputs, type NodeOutputs } from "../../state/outputs";
import { readPulumiCommand } from "../reconcile/pulumi-command";

/**
 * Pulumi does not tell a provider why a resource is deleted. A delete of worker w1 may be a scale-down, half of a
 * replacement, or part of `pulumi destroy`, and each case needs different safety checks. This function collects the
 * facts that distinguish those cases.
 *
 * `program` records what the user's Pulumi program currently declares. `node` is the state of the node to delete.
 */
export function deleteContextOf(run: Run, node: NodeOutputs): NodeDeleteContext {
    const { program, failures } = run;
    // Find the component resource (control plane or worker pool) that the node belonged to. `groups()` lists the
    // declared components and standalone nodes. A component is identified by the `prefix` of its children's IDs.
    const group = program
        .groups()
        .find(({ prefix, isComponent }) => isComponent && findKeyInComponent(prefix, node) !== undefined);
    const { standings, isComplete = false, commandFacts } = run.departures(node.clusterId ?? "");
    return {
        node,
        controllers: inputsFromOutputs(node).cluster.controllers.map(({ host }) => host),
        declaredNodes: program.nodes(),
        standings,
        isComplete,
        commandFacts,
        deletedNodes: program.deletedNodesOf(node.clusterId),
        failures: failures.all,
        // If the program still declares the node's resource, then this delete is part of replacing that resource.
        successor: program.resourceOf(node),
        isDeletedFirst: program.findDeleteBeforeReplace(node) !== undefined,
        // Set if Pulumi deletes the node because a dependency, such as the node's VM, is being replaced.
        cascade: program.cascades.findCascade(node),
        absentControllers: listAbsentControllers(run, node),
        // `findComponentThatDropped` knows a component only after Pulumi has called `check` on one of its children. A
        // component with an empty `hosts` list has no children, so `group` is needed as the fallback.
        component: (program.findComponentThatDropped(node) ?? group)?.prefix,
    };
}

/** Cascades bypass the queue of replacements, so nothing else keeps them apart from each other and from its turns. */
function listAbsentControllers({ program, replacementTurns }: Run, node: NodeOutputs): string[] {
    const { cascades } = program;
    if (node.role === "worker" || program.findDeleteBeforeReplace(node) === undefined || !cascades.leavesAlone(node))
        return [];
    const removedInTurn = program
        .deletedNodesOf(node.clusterId)
        .filter((other) => cascades.has(node) && replacementTurns.hasRemoved(other));
    // After a rename, only the address links a cascade's node to its successor.
    const hasSuccessor = (other: NodeOutputs): boolean =>
        program
            .nodes()
            .some(
                ({ owner, formerOwner, host, progress, keptNode }) =>
                    ([owner, formerOwner].includes(other.owner) || host === other.host) &&
                    progress === "joined" &&
                    keptNode?.token !== other.token,
            );
    const absent = [...cascades.nodes(), ...removedInTurn].filter(
        (other) => other.token !== node.token && isFellowController(node, other) && !hasSuccessor(other),
    );
    if (absent.length === 0) return [];
    // Pulumi finds the dependents of a targeted delete in the same way as a cascade.
    const { name, targets } = readPulumiCommand();
    return name === "destroy" || targets.length > 0 ? [] : absent.map(({ host }) => host);
}
