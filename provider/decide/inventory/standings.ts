import { ownersOf, type Standings } from "../../model/program/manifest";
import { type Declared, takeInventory } from "./inventory";
import type { StoredNodes } from "./stored-nodes";

/**
 * The inventory as plain data, for the roster. It does not wait for possible aliases: a dead node would then
 * block its successor's join until every new machine exists.
 */
export function listStandings(declared: Declared, { nodes, pendingCreates }: StoredNodes): Standings {
    const { isUnlisted, standingOfJoin } = takeInventory(declared, nodes);
    const dropped = [
        ...nodes.filter((node) => declared.isComplete || isUnlisted(node)),
        ...pendingCreates.filter((create) => standingOfJoin({ ...create, pendingCreate: create }) === "abandoned"),
    ];
    const decided = new Set([...dropped.map(({ owner }) => owner), ...declared.groups.flatMap(ownersOf)]);
    return new Map(
        [...nodes, ...pendingCreates].map(({ owner }) => [owner, decided.has(owner) ? "departing" : "undecided"]),
    );
}
