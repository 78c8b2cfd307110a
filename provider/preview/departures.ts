/**
 * Finds the nodes that were removed from the program ("departures"). Pulumi does not call the provider when it previews
 * a delete, so the provider must detect deletes itself. Each `pulumi up` stores the list of declared nodes, and the
 * next run compares the stored list with the current one.
 *
 * The list consists of groups. A group is a control plane, a worker pool or a standalone node. Each node resource has
 * an ID, called `owner`: the group's `prefix` followed by the node's `key` in the group.
 */
import { normalizeAddress } from "../model/addresses";
import { type DeclaredGroup, ownersOf } from "../model/manifest";
import { nodeKey } from "../model/owner";
import type { RawObject } from "../model/raw-object";
import { hostsToNodes, DeclaredNodeIndex } from "../model/declared-node-index";

export interface Departure {
    /** Identifies the node's Pulumi resource and its stack. */
    readonly owner: string;
    readonly host: string | undefined;
    /** The `drain` output in the state, if the preview could read it. */
    readonly storedDrain?: RawObject | undefined;
}

export interface GroupChange {
    readonly storedGroup: DeclaredGroup;
    /** Undefined if the program no longer declares the group. */
    readonly currentGroup: DeclaredGroup | undefined;
    readonly departures: readonly Departure[];
}

/**
 * Finds the departures from each stored group. A host that is now listed under another resource name is not a
 * departure: either a Pulumi alias renames the resource, or the run is refused.
 */
export function compareGroups(stored: readonly DeclaredGroup[], current: readonly DeclaredGroup[]): GroupChange[] {
    const currentGroupsByKey = new Map(current.map((group) => [nodeKey(group.kind, group.prefix), group]));
    const declaredNodes = new DeclaredNodeIndex(
        current.flatMap((group) => hostsToNodes(group.kind, group).map((node) => ({ ...node, group }))),
    );
    const storedPrefixes = new Set(stored.map(({ prefix }) => prefix));
    const kindsWithNewGroup = new Set(
        current.filter(({ prefix }) => !storedPrefixes.has(prefix)).map(({ kind }) => kind),
    );
    return stored.map((storedGroup) => {
        // Look up each stored node in the current program. `resource` is the node's own resource, if still declared.
        // `otherResources` are the resources that list the node's address under another name.
        const matchedNodes = hostsToNodes(storedGroup.kind, storedGroup).map((node) => ({
            ...node,
            ...declaredNodes.match(storedGroup.kind, node),
        }));
        const renamedNode = matchedNodes
            .flatMap(({ otherResources }) => otherResources)
            .find(({ kind }) => kind === storedGroup.kind);
        const currentGroup =
            currentGroupsByKey.get(nodeKey(storedGroup.kind, storedGroup.prefix)) ?? renamedNode?.group;
        // If the addresses are unknown, a renamed group looks the same as a deleted group plus a new one.
        const mayBeRenamed = currentGroup === undefined && kindsWithNewGroup.has(storedGroup.kind);
        const departures = matchedNodes
            .filter(({ resource, otherResources }) => resource === undefined && otherResources.length === 0)
            .filter(({ host }) => host !== undefined || !mayBeRenamed)
            .map(({ owner, host }) => ({ owner, host }));
        return { storedGroup, currentGroup, departures };
    });
}

/** True for a shrink in which `drain.protection: "strict"` is not known to apply to every departure. */
export function hasUnprotectedVolumes(
    { storedGroup, currentGroup, departures }: GroupChange,
    stored: readonly DeclaredGroup[],
    current: readonly DeclaredGroup[],
): boolean {
    const sameKind = current.filter(({ kind }) => kind === storedGroup.kind);
    const isNewGroup = ({ prefix }: DeclaredGroup): boolean => !stored.some((group) => group.prefix === prefix);
    const hasNewHost = currentGroup?.hosts.some(({ key }) => !storedGroup.hosts.some((host) => host.key === key));
    const isReplacement = hasNewHost === true || sameKind.some((group) => group !== currentGroup && isNewGroup(group));
    const isStrict =
        (currentGroup ? [currentGroup] : [storedGroup, ...sameKind]).some((group) => group.isStrict) ||
        departures.every(({ storedDrain }) => storedDrain?.["protection"] === "strict");
    const destroysCluster = storedGroup.isWholeCluster === true && currentGroup === undefined;
    return !isReplacement && !isStrict && !destroysCluster;
}

/** The address and `owner` (resource identity) of each node resource that the program no longer declares. */
export function findFormerOwners(
    stored: readonly DeclaredGroup[],
    current: readonly DeclaredGroup[],
): [string, string][] {
    const currentOwners = new Set(current.flatMap(ownersOf));
    return stored
        .flatMap((group) => hostsToNodes(group.kind, group))
        .flatMap(({ host, owner }) =>
            host === undefined || currentOwners.has(owner) ? [] : [[normalizeAddress(host), owner]],
        );
}

/**
 * Counts the controllers that are declared outside a component. `listedHosts` is a node's `cluster.controllers`.
 * Returns undefined unless both name the same hosts, because the count may otherwise not be that cluster's size.
 */
export function countStandaloneControllers(
    groups: readonly DeclaredGroup[],
    listedHosts: readonly string[],
): number | undefined {
    const standaloneGroups = groups.filter(({ kind, isComponent }) => kind === "controller" && isComponent !== true);
    const hosts = new Set(listedHosts.map(normalizeAddress));
    const hasSameHosts =
        standaloneGroups.length === hosts.size &&
        standaloneGroups.flatMap(addressesIn).filter((host) => hosts.has(host)).length === hosts.size;
    return hasSameHosts && hosts.size > 0 ? hosts.size : undefined;
}

function addressesIn({ hosts }: DeclaredGroup): string[] {
    return hosts.flatMap(({ host }) => (host === undefined ? [] : [normalizeAddress(host)]));
}
