/** The resources that a Pulumi command is limited to, according to its arguments. */
import { parseArgs } from "node:util";
import type { NodeKind } from "./inputs";
import { buildNodeUrn, buildUrn, parseOwner } from "./owner";

export interface Selection {
    readonly isDestroy: boolean;
    /** URNs, which may have the wildcards `*` and `**`. Empty if the command is not targeted. */
    readonly targets: readonly string[];
    readonly includesDependents: boolean;
    readonly excludes: readonly string[];
}

const OPTIONS = {
    target: { type: "string", short: "t", multiple: true },
    "target-replace": { type: "string", multiple: true },
    exclude: { type: "string", short: "x", multiple: true },
    // Listed so that a value, as in `-sstaging`, is not taken for more options.
    stack: { type: "string", short: "s" },
    message: { type: "string", short: "m" },
    config: { type: "string", short: "c" },
    cwd: { type: "string", short: "C" },
} as const;

/** The CLI also takes each option from a variable, such as `PULUMI_OPTION_TARGET`. */
export function parseSelection(args: readonly string[], env: Readonly<Record<string, string | undefined>>): Selection {
    const { values, positionals } = parseArgs({ args: [...args], options: OPTIONS, strict: false });
    const valuesOf = (option: string): string[] =>
        [values[option] ?? [], env[`PULUMI_OPTION_${option.toUpperCase().replaceAll("-", "_")}`] ?? []]
            .flat()
            .map((value) => String(value).replace(/^=/, ""))
            .filter((value) => value !== "");
    return {
        isDestroy: positionals.some((word) => ["destroy", "down", "dn"].includes(word)),
        targets: [...valuesOf("target"), ...valuesOf("target-replace")],
        includesDependents: ["true", "1"].includes(valuesOf("target-dependents")[0] ?? ""),
        excludes: valuesOf("exclude"),
    };
}

/** Whether the command selects a node's resource. False if that depends on what the node depends on, such as its VM. */
export function selectsNode(selection: Selection, kind: NodeKind, owner: string): boolean {
    const { isDestroy, targets, includesDependents, excludes } = selection;
    const urn = buildNodeUrn(owner, kind);
    const withComponents = [urn, ...componentUrnsOf(owner)];
    if (targets.length > 0) return matchesAny(targets, includesDependents ? withComponents : [urn]);
    // In `up`, an excluded resource may hide all the nodes that depend on it.
    return isDestroy ? !matchesAny(excludes, withComponents) : excludes.length === 0;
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
