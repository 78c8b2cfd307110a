/** The resources that a Pulumi command deletes, by the rules of Pulumi's engine. */
import type { PulumiCommand } from "./pulumi-command";
import type { StoredResource } from "./stack-state";

export function matchesUrn(patterns: readonly string[], urn: string): boolean {
    return patterns.some((pattern) => {
        const source = pattern.replace(/\*\*|[^\w]/g, (token) => ({ "**": ".*", "*": "[^:]*" })[token] ?? `\\${token}`);
        return new RegExp(`^${source}$`).test(urn);
    });
}

/** Whether `up` calls `check` for a declared resource. Undefined if the resource's dependencies decide that. */
export function willCheck(command: PulumiCommand, urn: string): boolean | undefined {
    const { targets, includesDependents, excludes, excludesDependents } = command;
    if (matchesUrn(excludes, urn)) return false;
    if (targets.length > 0 && !matchesUrn(targets, urn)) return includesDependents ? undefined : false;
    return excludes.length > 0 && excludesDependents ? undefined : true;
}

/**
 * Returns a function that says why a resource outlasts the command, or undefined if the command deletes it. The program
 * must declare nothing. `resources` must be in the order of the state, which lists dependencies first.
 */
export function findSpared(
    { name, targets, includesDependents, excludes, ignoresProtect }: PulumiCommand,
    resources: readonly StoredResource[],
): (urn: string) => string | undefined {
    const dependents = new Set<string>();
    const isTargeted = (urn: string): boolean => dependents.has(urn) || matchesUrn(targets, urn);
    for (const { urn, parent = "", dependencies } of includesDependents ? resources : [])
        if (matchesUrn(targets, urn) || [parent, ...dependencies].some((one) => dependents.has(one)))
            dependents.add(urn);

    // Without `--exclude-protected`, the run fails at a protected resource, which spares the same. `up` may unprotect it.
    const honoursProtect = !ignoresProtect && name !== "up";
    const reasons = new Map<string, string>();
    const reasonsOfChildren = new Map<string, string>();
    const parents = new Map(resources.map(({ urn, parent }) => [urn, parent]));
    const components = new Set(resources.filter(({ isComponent }) => isComponent).map(({ urn }) => urn));
    const inheritedReason = (urn: string | undefined): string | undefined =>
        urn && (reasonsOfChildren.get(urn) ?? inheritedReason(parents.get(urn)));
    for (const { urn, parent, dependencies, protect } of resources.toReversed()) {
        const ownReason =
            (matchesUrn(excludes, urn) ? `\`--exclude\` spares ${nameOfUrn(urn)}` : undefined) ??
            (protect && honoursProtect ? `${nameOfUrn(urn)} has \`protect\`` : undefined);
        const reason = ownReason ?? reasons.get(urn) ?? inheritedReason(parent);
        if (reason === undefined) continue;
        for (const kept of [urn, parent ?? urn, ...dependencies]) reasons.set(kept, reason);
        // To depend on a component is to depend on its children.
        for (const dependency of dependencies.filter((one) => components.has(one)))
            reasonsOfChildren.set(dependency, reason);
    }
    return (urn) =>
        targets.length > 0 && !isTargeted(urn) ? `\`--target\` leaves out ${nameOfUrn(urn)}` : reasons.get(urn);
}

/** Returns a test for the resources that Pulumi deletes only after `urn`: those that its exclusion would spare. */
export function findDeletedAfter(
    command: PulumiCommand,
    resources: readonly StoredResource[],
    urn: string,
): (other: string) => boolean {
    const whySpared = findSpared({ ...command, targets: [], excludes: [urn], ignoresProtect: true }, resources);
    return (other) => other !== urn && whySpared(other) !== undefined;
}

/** The flag of an exclusion whose reach the state does not show. `resources` is undefined if it cannot be read. */
export function findUnresolvedExclusion(
    { name, excludes, excludesProtected }: PulumiCommand,
    resources: readonly StoredResource[] = [],
): string | undefined {
    if (excludesProtected && !resources.some(({ protect }) => protect)) return "--exclude-protected";
    // In `up`, an excluded resource may hide all the nodes that depend on it.
    const isResolved = (pattern: string): boolean =>
        name === "destroy" && resources.some(({ urn }) => matchesUrn([pattern], urn));
    return excludes.every(isResolved) ? undefined : "--exclude";
}

export function nameOfUrn(urn: string): string {
    return urn.split("::").slice(3).join("::") || urn;
}
