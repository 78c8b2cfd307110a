import type { NodeObject } from "../../model/cluster";
import type { DeclaredNode } from "../../model/program/manifest";
import { OWNER_ANNOTATION } from "../host/names";

/**
 * The Nodes that this run is expected to drain for an upgrade or a maintenance. Pulumi reveals only as many nodes as
 * `--parallel` allows, so the rest of a component is assumed to share the change.
 */
export function nodeNamesAwaitingDrain(nodes: readonly NodeObject[], declaredNodes: readonly DeclaredNode[]): string[] {
    const changingComponents = new Set(
        declaredNodes.filter(({ awaitsDrain }) => awaitsDrain).map(({ component }) => component),
    );
    const mayFollow = ({ progress, component }: DeclaredNode): boolean =>
        progress === "declared" && changingComponents.has(component);
    const owners = new Set(
        declaredNodes.filter((node) => node.awaitsDrain === true || mayFollow(node)).map(({ owner }) => owner),
    );
    return nodes.filter(({ annotations }) => owners.has(annotations[OWNER_ANNOTATION] ?? "")).map(({ name }) => name);
}
