/**
 * Clients reach the control plane through k0s's `spec.api.externalAddress`, usually a load balancer. Suppose that the
 * program replaces c1 with c2, but c2 is never registered with the balancer. Stopping c1 would then cut off the
 * clients.
 *
 * To detect this, hosts of the cluster open TLS connections to each IP address of the external address. The serving
 * certificate shows which controller responded. An `AddressSample` holds the responses that one host (`source`) got
 * from one IP address (`address`). This file interprets the samples (safety.md 37).
 */
import { type AddressSample, haveCommonAddress } from "../../model/addresses";
import { type ClusterFacts, tryParseMemberId } from "../../model/cluster";
import type { NodeInputs } from "../../model/inputs";
import type { RemovalContext } from "../../model/program/manifest";
import { departingControllers } from "../removal/departing-nodes";
import { isWorker, nodesThatCount } from "../health/other-nodes";

/** The planned stop of one controller. Controllers are identified by their etcd member IDs. */
export interface ControllerStop {
    /** The controller that is about to be removed or stopped. */
    readonly stoppingId: bigint;
    /** The controllers that stay. Any other controller is "departing": the program removes it too. */
    readonly remainingIds: readonly bigint[];
    /** True if the balancer is known to use all its healthy targets, so it has no idle target to fail over to. */
    readonly usesAllTargets?: boolean;
    /**
     * The stopping controller's own IP addresses, which round-robin DNS may list. No other controller can be expected
     * to respond there, so these addresses never make the coverage `partial`.
     */
    readonly ownAddresses?: readonly string[];
}

/**
 * Which controllers respond at the external address. In these examples c1 is stopping, c2 is departing, and c3 stays.
 *
 * - `covered`: c3 responds.
 * - `partial`: c3 responds, but some IP address (such as one zone of the balancer) reaches c1 and not c3.
 * - `departing`: the balancer spreads connections, but not to c3. Either both c1 and c2 respond, or one of them
 *   responds and `usesAllTargets` is set.
 * - `sole`: only c1 responds. The balancer may have no other target, or may have a standby to fail over to.
 * - `elsewhere`: only c2 responds. Stopping c1 is harmless, and the check is repeated before c2 stops.
 * - `unknown`: the certificates belong to no controller, as when the balancer terminates TLS.
 * - `dead`: no TLS handshake completes.
 */
export type Coverage = "covered" | "partial" | "departing" | "sole" | "elsewhere" | "unknown" | "dead";

export function classifyCoverage(samples: readonly AddressSample[], controllerStop: ControllerStop): Coverage {
    const { stoppingId, remainingIds, usesAllTargets = false, ownAddresses = [] } = controllerStop;
    const includesRemainingMember = (ids: readonly bigint[]): boolean => ids.some((id) => remainingIds.includes(id));
    const responders = respondingMembers(samples);
    if (includesRemainingMember(responders)) {
        const balancerSamples = samples.filter(({ address }) => !haveCommonAddress([address], ownAddresses));
        const hasUncoveredAddress = groupRespondersBy("address", balancerSamples).some(
            (ids) => ids.includes(stoppingId) && !includesRemainingMember(ids),
        );
        return hasUncoveredAddress ? "partial" : "covered";
    }
    if (responders.length === 0) return hasResponse(samples) ? "unknown" : "dead";
    if (responders.length > 1 || usesAllTargets) return "departing";
    if (responders.includes(stoppingId)) return "sole";
    // An unrecognised certificate may be that of the stopping controller.
    return samples.some(({ responses }) => responses.includes("unknown")) ? "unknown" : "elsewhere";
}

/**
 * Combines the results of two rounds of sampling. The latest result wins, with two exceptions:
 * - `departing` holds until a remaining controller responds. The balancer is known to spread connections, so a later
 *   round with a single responder is no sign of a standby.
 * - `sole` is not replaced by `unknown`, because an unrecognised certificate does not show that the problem is gone.
 */
export function mergeCoverage(previous: Coverage, latest: Coverage): Coverage {
    if (previous === "departing") return latest === "covered" || latest === "partial" ? latest : previous;
    return previous === "sole" && latest === "unknown" ? previous : latest;
}

/** True if `host` is the DNS name of an AWS Elastic Load Balancer. Such a balancer uses all its healthy targets. */
export function isAwsLoadBalancer(host: string): boolean {
    return /\.elb\.([a-z0-9-]+\.)?amazonaws\.com(\.cn)?\.?$/i.test(host);
}

/**
 * True if the balancer spreads one client's connections over this member and other members. Only then can the member be
 * expected to receive traffic again after a restart. A balancer that uses failover or source hashing may keep sending
 * the client to a different member.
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
    inputs: Pick<NodeInputs, "onLastController">,
    departures: RemovalContext,
): boolean {
    // Ignore Nodes that this run is removing, rebuilding or starting.
    const hasWorkers = nodesThatCount(cluster, "cut-off").some(
        (node) => isWorker(node, cluster) && !departures.inFlightNodeNames.includes(node.name),
    );
    return !hasWorkers && givesUpCluster(cluster, inputs, departures);
}

/** True if the program allows the cluster's end, and keeps none of its controllers. */
export function givesUpCluster(
    cluster: ClusterFacts,
    { onLastController }: Pick<NodeInputs, "onLastController">,
    departures: RemovalContext,
): boolean {
    // "reset" is the user's permission to remove the last controller.
    if (onLastController !== "reset") return false;
    const currentClusterId = cluster.helperController.clusterId;
    return !departures.declaredNodes.some(
        ({ kind, clusterId = currentClusterId }) => kind === "controller" && clusterId === currentClusterId,
    );
}

/**
 * The members, other than `stoppingId`, that the program keeps. If the program keeps none, returns all other members.
 * `owner` identifies the calling Pulumi resource: only controllers of the same stack can count as departing.
 */
export function remainingMemberIds(
    cluster: ClusterFacts,
    stoppingId: bigint,
    owner: string,
    departures: RemovalContext,
): bigint[] {
    const departing = departingControllers(cluster, owner, departures).map(({ memberId }) =>
        tryParseMemberId(memberId),
    );
    const otherIds = cluster.members.map(({ id }) => id).filter((id) => id !== stoppingId);
    const staying = otherIds.filter((id) => !departing.includes(id));
    return staying.length > 0 ? staying : otherIds;
}
