/** Compares the manifest that the last `up` stored with the current one, because Pulumi does not preview deletes with the provider. */
import { normalAddress } from "../model/addresses";
import { type DeclaredGroup, ownersOf } from "../model/manifest";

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

/** A host that is now listed under another name does not depart: an alias renames it, or the run is refused. */
export function compareGroups(stored: readonly DeclaredGroup[], current: readonly DeclaredGroup[]): GroupChange[] {
    const byPrefix = new Map(current.map((group) => [group.prefix, group]));
    const byHost = new Map(current.flatMap((group) => addressesIn(group).map((host) => [host, group] as const)));
    const owners = new Set(current.flatMap(ownersOf));
    const storedPrefixes = new Set(stored.map(({ prefix }) => prefix));
    const newKinds = new Set(current.filter(({ prefix }) => !storedPrefixes.has(prefix)).map(({ kind }) => kind));
    return stored.map((before) => {
        const renamed = addressesIn(before).map((host) => byHost.get(host));
        const now = byPrefix.get(before.prefix) ?? renamed.find((group) => group?.kind === before.kind);
        // Without addresses, a renamed group cannot be told from one that was dropped for another.
        const mayBeRenamed = !byPrefix.has(before.prefix) && newKinds.has(before.kind);
        const departures = before.hosts
            .map(({ key, host }) => ({ owner: before.prefix + key, host }))
            .filter(({ owner }) => !owners.has(owner))
            .filter(({ host }) => (host === undefined ? !mayBeRenamed : !byHost.has(normalAddress(host))));
        return { before, now, departures };
    });
}

/** By address: the owners that the program no longer declares. */
export function formerOwners(stored: readonly DeclaredGroup[], current: readonly DeclaredGroup[]): [string, string][] {
    const owners = new Set(current.flatMap(ownersOf));
    return stored.flatMap(({ prefix, hosts }) =>
        hosts.flatMap(({ key, host }): [string, string][] =>
            host === undefined || owners.has(prefix + key) ? [] : [[normalAddress(host), prefix + key]],
        ),
    );
}

/** The separate controller resources of a manifest, if they are exactly the controllers that a node lists. */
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
