/** The resources that a Pulumi command is limited to, according to its arguments. */
import type { NodeKind } from "./inputs";
import { buildNodeUrn, buildUrn, parseOwner } from "./owner";
import type { PulumiCommand } from "./pulumi-command";

/** Whether the command selects a node's resource. False if that depends on what the node depends on, such as its VM. */
export function selectsNode(command: PulumiCommand, kind: NodeKind, owner: string): boolean {
    const { name, targets, includesDependents, excludes } = command;
    const urn = buildNodeUrn(owner, kind);
    const withComponents = [urn, ...componentUrnsOf(owner)];
    if (targets.length > 0) return matchesAny(targets, includesDependents ? withComponents : [urn]);
    // In `up`, an excluded resource may hide all the nodes that depend on it.
    return name === "destroy" ? !matchesAny(excludes, withComponents) : excludes.length === 0;
}

/** The possible URNs of a node's parents. A component's name is a prefix of its children's, as `cp` is of `cp-a`. */
function componentUrnsOf(owner: string): string[] {
    const { stack, parents, name } = parseOwner(owner);
    const prefixesOf = (text: string, separator: string): string[] =>
        text.split(separator).map((_, index, parts) => parts.slice(0, index + 1).join(separator));
    const types = parents === "" ? [] : prefixesOf(parents, "$");
    return types.flatMap((type) => prefixesOf(name, "-").map((prefix) => buildUrn(stack, type, prefix)));
}

function matchesAny(patterns: readonly string[], urns: readonly string[]): boolean {
    return patterns.some((pattern) => {
        const source = pattern.replace(/\*\*|[^\w]/g, (token) => ({ "**": ".*", "*": "[^:]*" })[token] ?? `\\${token}`);
        return urns.some((urn) => new RegExp(`^${source}$`).test(urn));
    });
}
