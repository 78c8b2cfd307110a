/**
 * Finds the nodes that were removed from the program ("departures"). Pulumi does not call the provider when it previews
 * a delete, so each `up` stores a manifest of all declared nodes, which the next run compares with its own. A group is
 * a control plane, a worker pool or a standalone node.
 */
import { normalAddress } from "../model/addresses";
import { type DeclaredGroup, ownersOf } from "../model/manifest";
import { nodeKey } from "../model/owner";
import { nodesOf, DeclaredNodeIndex } from "../model/roster";

export interface Departure {
    readonly owner: string;
    readonly host: string | undefined;
}

export interface GroupChange {
    readonly before: DeclaredGroup;
    /** Undefined if the program no longer declares the group. */
    readonly now: DeclaredGroup | undefined;
    readonly departures: readonly Departure[];
}

/**
 * Finds the departures from each stored group. A host that is now listed under another resource name is not a
 * departure: either a Pulumi alias renames the resource, or the run is refused.
 */
export function compareGroups(stored: readonly DeclaredGroup[], current: readonly DeclaredGroup[]): GroupChange[] {
    const byKey = new Map(current.map((group) => [nodeKey(group.kind, group.prefix), group]));
    const roster = new DeclaredNodeIndex(
        current.flatMap((group) => nodesOf(group.kind, group).map((node) => ({ ...node, group }))),
    );
    const storedPrefixes = new Set(stored.map(({ prefix }) => prefix));
    const newKinds = new Set(current.filter(({ prefix }) => !storedPrefixes.has(prefix)).map(({ kind }) => kind));
    return stored.map((before) => {
        const placed = nodesOf(before.kind, before).map((node) => ({ ...node, ...roster.place(before.kind, node) }));
        const renamed = placed.flatMap(({ listedBy }) => listedBy).find(({ kind }) => kind === before.kind);
        const now = byKey.get(nodeKey(before.kind, before.prefix)) ?? renamed?.group;
        // If the addresses are unknown, a renamed group looks the same as a deleted group plus a new one.
        const mayBeRenamed = now === undefined && newKinds.has(before.kind);
        const departures = placed
            .filter(({ resource, listedBy }) => resource === undefined && listedBy.length === 0)
            .filter(({ host }) => host !== undefined || !mayBeRenamed)
            .map(({ owner, host }) => ({ owner, host }));
        return { before, now, departures };
    });
}

/** The address and `owner` (resource identity) of each node resource that the program no longer declares. */
export function formerOwners(stored: readonly DeclaredGroup[], current: readonly DeclaredGroup[]): [string, string][] {
    const owners = new Set(current.flatMap(ownersOf));
    return stored.flatMap(({ prefix, hosts }) =>
        hosts.flatMap(({ key, host }): [string, string][] =>
            host === undefined || owners.has(prefix + key) ? [] : [[normalAddress(host), prefix + key]],
        ),
    );
}

/**
 * The number of standalone controller resources. Undefined unless their hosts are exactly `listed`, a node's
 * `cluster.controllers`.
 */
export function separateControllers(groups: readonly DeclaredGroup[], listed: readonly string[]): number | undefined {
    const single = groups.filter(({ kind, isComponent }) => kind === "controller" && isComponent !== true);
    const hosts = new Set(listed.map(normalAddress));
    const isSame =
        single.length === hosts.size &&
        single.flatMap(addressesIn).filter((host) => hosts.has(host)).length === hosts.size;
    return isSame && hosts.size > 0 ? hosts.size : undefined;
}

function addressesIn({ hosts }: DeclaredGroup): string[] {
    return hosts.flatMap(({ host }) => (host === undefined ? [] : [normalAddress(host)]));
}
