/**
 * Determines, from sampled TLS connections, whether `spec.api.externalAddress` will still reach a controller after a
 * given controller stops (safety.md 37).
 */
import { type AddressSample, shareAddress } from "../../model/addresses";
import { type ClusterFacts, memberIdIn } from "../../model/cluster";
import type { NodeInputs } from "../../model/inputs";
import type { Departures } from "../../model/manifest";
import { departingControllers } from "./departing";

export interface Departure {
    /** The member that is about to leave or stop. */
    readonly own: bigint;
    readonly staying: readonly bigint[];
    /** The balancer is known to use all its healthy targets, so it has no standby. */
    readonly spreads?: boolean;
    /**
     * The stopping controller's own addresses. Round-robin DNS may list them, but no other controller will take them
     * over, so they never make the coverage `partial`.
     */
    readonly ownAddresses?: readonly string[];
}

/**
 * - `covered`: the address leads to a controller that stays.
 * - `partial`: like `covered`, but one of its IP addresses leads to the stopping controller and to none that stays.
 * - `departing`: it spreads connections, and none of its controllers stays.
 * - `sole`: it leads only to the stopping controller, either its last target or the active one of a failover pair.
 * - `elsewhere`: it leads only to another departing controller, which is checked before it stops.
 * - `unknown`: it serves a certificate that belongs to no controller, as with TLS termination.
 * - `dead`: it completes no handshake.
 */
export type Coverage = "covered" | "partial" | "departing" | "sole" | "elsewhere" | "unknown" | "dead";

export function coverageOf(samples: readonly AddressSample[], departure: Departure): Coverage {
    const { own, staying, spreads = false, ownAddresses = [] } = departure;
    const anyStays = (ids: readonly bigint[]): boolean => ids.some((id) => staying.includes(id));
    const all = respondersIn(samples);
    if (anyStays(all)) {
        const balanced = samples.filter(({ address }) => !shareAddress([address], ownAddresses));
        return respondersBy("address", balanced).some((ids) => ids.includes(own) && !anyStays(ids))
            ? "partial"
            : "covered";
    }
    if (all.length === 0) return hasResponse(samples) ? "unknown" : "dead";
    if (all.length > 1 || spreads) return "departing";
    return all.includes(own) ? "sole" : "elsewhere";
}

/**
 * Merges a new sample into the known coverage. An inconclusive sample does not clear an earlier problem, and a balancer
 * that has spread connections is never reclassified as a failover pair.
 */
export function latestEvidence(known: Coverage, found: Coverage): Coverage {
    if (known === "departing") return found === "covered" || found === "partial" ? found : known;
    return known === "sole" && found === "unknown" ? known : found;
}

/** True if `host` is the DNS name of an AWS Elastic Load Balancer. */
export function isCloudBalancer(host: string): boolean {
    return /\.elb\.([a-z0-9-]+\.)?amazonaws\.com(\.cn)?\.?$/i.test(host);
}

/**
 * True if the balancer spreads one client's connections over this member and others. Only then must the member receive
 * traffic again after a restart: failover or source hashing may keep using another one.
 */
export function isInRotation(samples: readonly AddressSample[], own: bigint): boolean {
    return respondersBy("source", samples).some((ids) => ids.length > 1 && ids.includes(own));
}

export function hasResponse(samples: readonly AddressSample[]): boolean {
    return samples.some(({ responses }) => responses.length > 0);
}

/** The distinct members that responded. */
export function respondersIn(samples: readonly AddressSample[]): bigint[] {
    return [...new Set(samples.flatMap(({ responses }) => responses))].filter((id) => id !== "unknown");
}

function respondersBy(key: "source" | "address", samples: readonly AddressSample[]): bigint[][] {
    const values = [...new Set(samples.map((sample) => sample[key]))];
    return values.map((value) => respondersIn(samples.filter((sample) => sample[key] === value)));
}

/**
 * True if the cluster is being destroyed: the program allows that and keeps no controller, and no worker remains that
 * needs the external address.
 */
export function isClusterEnding(
    cluster: ClusterFacts,
    { onLastController }: Pick<NodeInputs, "onLastController">,
    departures: Departures,
): boolean {
    const { members, nodes } = cluster;
    const peers = members.flatMap(({ peerHosts }) => peerHosts);
    const hasWorkers = nodes.some(
        ({ name, addresses }) => !shareAddress(addresses, peers) && !departures.inFlight.includes(name),
    );
    if (onLastController !== "reset" || hasWorkers) return false;
    const own = cluster.helper.clusterId;
    return !departures.declared.some(({ kind, clusterId = own }) => kind === "controller" && clusterId === own);
}

/** The other members that the program keeps, or all others if it keeps none. */
export function stayingMembers(cluster: ClusterFacts, own: bigint, owner: string, departures: Departures): bigint[] {
    const departing = departingControllers(cluster, owner, departures).map(({ memberId }) => memberIdIn(memberId));
    const others = cluster.members.map(({ id }) => id).filter((id) => id !== own);
    const staying = others.filter((id) => !departing.includes(id));
    return staying.length > 0 ? staying : others;
}
