/**
 * Determines, from sampled TLS connections, whether `spec.api.externalAddress` will still reach a controller after a
 * given controller stops (safety.md 37).
 */
import { type AddressSample, haveCommonAddress } from "../../model/addresses";
import { type ClusterFacts, tryParseMemberId } from "../../model/cluster";
import type { NodeInputs } from "../../model/inputs";
import type { Departures } from "../../model/manifest";
import { departingControllers } from "./departing-nodes";

export interface StoppingController {
    /** The member that is about to leave or stop. */
    readonly stoppingId: bigint;
    readonly remainingIds: readonly bigint[];
    /** The balancer is known to use all its healthy targets, so it has no standby. */
    readonly usesAllTargets?: boolean;
    /**
     * The stopping controller's own addresses. Round-robin DNS may list them, but no other controller will take them
     * over, so they never make the coverage `partial`.
     */
    readonly ownAddresses?: readonly string[];
}

/**
 * Which controllers the external address leads to.
 *
 * - `covered`: the address leads to a controller that stays.
 * - `partial`: like `covered`, but one of its IP addresses leads to the stopping controller and to none that stays.
 * - `departing`: it balances connections, but only over controllers that are leaving.
 * - `sole`: it leads only to the stopping controller, either its last target or the active one of a failover pair.
 * - `elsewhere`: it leads only to another departing controller, which is checked before it stops.
 * - `unknown`: it serves a certificate that belongs to no controller, as with TLS termination.
 * - `dead`: it completes no handshake.
 */
export type Coverage = "covered" | "partial" | "departing" | "sole" | "elsewhere" | "unknown" | "dead";

export function classifyCoverage(samples: readonly AddressSample[], stopping: StoppingController): Coverage {
    const { stoppingId, remainingIds, usesAllTargets = false, ownAddresses = [] } = stopping;
    const includesRemainingMember = (ids: readonly bigint[]): boolean => ids.some((id) => remainingIds.includes(id));
    const responders = respondingMembers(samples);
    if (includesRemainingMember(responders)) {
        const balancerSamples = samples.filter(({ address }) => !haveCommonAddress([address], ownAddresses));
        return groupRespondersBy("address", balancerSamples).some(
            (ids) => ids.includes(stoppingId) && !includesRemainingMember(ids),
        )
            ? "partial"
            : "covered";
    }
    if (responders.length === 0) return hasResponse(samples) ? "unknown" : "dead";
    if (responders.length > 1 || usesAllTargets) return "departing";
    return responders.includes(stoppingId) ? "sole" : "elsewhere";
}

/**
 * Merges a new sample into the known coverage. An inconclusive sample does not clear an earlier problem, and a balancer
 * that has spread connections is never reclassified as a failover pair.
 */
export function mergeCoverage(previous: Coverage, latest: Coverage): Coverage {
    if (previous === "departing") return latest === "covered" || latest === "partial" ? latest : previous;
    return previous === "sole" && latest === "unknown" ? previous : latest;
}

/** True if `host` is the DNS name of an AWS Elastic Load Balancer. */
export function isCloudBalancer(host: string): boolean {
    return /\.elb\.([a-z0-9-]+\.)?amazonaws\.com(\.cn)?\.?$/i.test(host);
}

/**
 * True if the balancer spreads one client's connections over this member and others. Only then must the member receive
 * traffic again after a restart: failover or source hashing may keep using another one.
 */
export function isInRotation(samples: readonly AddressSample[], memberId: bigint): boolean {
    return groupRespondersBy("source", samples).some((ids) => ids.length > 1 && ids.includes(memberId));
}

export function hasResponse(samples: readonly AddressSample[]): boolean {
    return samples.some(({ responses }) => responses.length > 0);
}

/** The distinct members that responded. */
export function respondingMembers(samples: readonly AddressSample[]): bigint[] {
    return [...new Set(samples.flatMap(({ responses }) => responses))].filter((id) => id !== "unknown");
}

function groupRespondersBy(key: "source" | "address", samples: readonly AddressSample[]): bigint[][] {
    const values = [...new Set(samples.map((sample) => sample[key]))];
    return values.map((value) => respondingMembers(samples.filter((sample) => sample[key] === value)));
}

/**
 * True if the cluster is being destroyed: the program allows that and keeps no controller, and no worker remains that
 * needs the external address.
 */
export function isClusterBeingDestroyed(
    cluster: ClusterFacts,
    { onLastController }: Pick<NodeInputs, "onLastController">,
    departures: Departures,
): boolean {
    const { members, nodes } = cluster;
    const peers = members.flatMap(({ peerHosts }) => peerHosts);
    const hasWorkers = nodes.some(
        ({ name, addresses }) => !haveCommonAddress(addresses, peers) && !departures.inFlightNodeNames.includes(name),
    );
    if (onLastController !== "reset" || hasWorkers) return false;
    const currentClusterId = cluster.helper.clusterId;
    return !departures.declaredNodes.some(
        ({ kind, clusterId = currentClusterId }) => kind === "controller" && clusterId === currentClusterId,
    );
}

/** The other members that the program keeps, or all others if it keeps none. */
export function remainingMemberIds(
    cluster: ClusterFacts,
    stoppingId: bigint,
    owner: string,
    departures: Departures,
): bigint[] {
    const departing = departingControllers(cluster, owner, departures).map(({ memberId }) =>
        tryParseMemberId(memberId),
    );
    const otherIds = cluster.members.map(({ id }) => id).filter((id) => id !== stoppingId);
    const staying = otherIds.filter((id) => !departing.includes(id));
    return staying.length > 0 ? staying : otherIds;
}
