/** What connections to `spec.api.externalAddress` show about the controllers behind it (safety.md 37). */
import type { Responders } from "../../model/addresses";
import { type ClusterFacts, memberIdIn } from "../../model/cluster";
import type { Departures } from "../../model/manifest";
import { departingControllers } from "./departing";

export interface Departure {
    /** The member that is about to leave or stop. */
    readonly own: bigint;
    readonly staying: readonly bigint[];
}

/**
 * - `covered`: the address leads to a controller that stays.
 * - `departing`: it spreads connections over several controllers, none of which stays.
 * - `sole`: it leads to this controller. That may be its last target, or the active one of a failover pair.
 * - `elsewhere`: it leads only to another departing controller, which is checked in its own turn.
 * - `unknown`: no controller was recognised behind it.
 */
export type Coverage = "covered" | "departing" | "sole" | "elsewhere" | "unknown";

export function coverageOf(responders: Responders, { own, staying }: Departure): Coverage {
    const all = responders.flat();
    if (all.some((id) => staying.includes(id))) return "covered";
    if (responders.some(isSpread)) return "departing";
    if (all.includes(own)) return "sole";
    return all.length > 0 ? "elsewhere" : "unknown";
}

/** Only such a member can be expected back after a restart: a failover or a source hash may keep using another one. */
export function isInRotation(responders: Responders, own: bigint): boolean {
    return responders.some((ids) => isSpread(ids) && ids.includes(own));
}

function isSpread(ids: readonly bigint[]): boolean {
    return new Set(ids).size > 1;
}

/** The other members that the program keeps, or all others if it keeps none. */
export function stayingMembers(cluster: ClusterFacts, own: bigint, owner: string, departures: Departures): bigint[] {
    const departing = departingControllers(cluster, owner, departures).map(({ memberId }) => memberIdIn(memberId));
    const others = cluster.members.map(({ id }) => id).filter((id) => id !== own);
    const staying = others.filter((id) => !departing.includes(id));
    return staying.length > 0 ? staying : others;
}
