/**
 * Decides whether a new cluster may be created ("bootstrapped") on a host (safety.md 27). The danger is to create a
 * second cluster when the real cluster is merely down. So every listed controller must be reachable and free of k0s.
 *
 * A stack may bootstrap only once. Its permission is a "ticket": a random ID, stored both in the Pulumi state and in
 * the first controller's marker. Once the cluster exists, the marker names the cluster, and the ticket is spent.
 */
import { adviceText } from "../../basics/errors";
import { findTicketMarker } from "../../model/membership/bootstrap";
import type { HostFacts } from "../../model/host";
import type { NodeInputs } from "../../model/inputs";
import { describeUnsupportedVersion } from "../../model/versions/k0s-version";
import { networkRangesOf } from "../../model/settings/values";
import { parseOwner } from "../../model/program/owner";
import { refuseAddressFamily, withApiAddress } from "../host/address-family";
import { nodeNameOf, selectPeerAddress } from "../host/names";
import { ownershipMarkerOf, mayBeSameHost } from "../identity/identity";
import { hasK0sData, k0sUnitOf } from "../identity/scenario";
import { findClonedHosts, refuseFutureJoins, refuseUnsuitableHost } from "./future-joins";
import { refuseIfK0sctlLocked } from "../plans/guards";
import { type Refusal, refuse } from "../plans/refusal";
import { START_REQUIRES_DATA_WARNING } from "../../model/membership/start-advice";

/** The facts probed from a host, or the reason why the host is unreachable. */
export type SurveyedHost = HostFacts | { readonly address: string; readonly unreachable: string };

/** The results of probing the listed controllers. `first` is the host on which the cluster would be created. */
export interface HostSurvey {
    readonly first: SurveyedHost;
    /** The other listed controllers. May be incomplete, because the survey ends once it finds a running controller. */
    readonly others: readonly SurveyedHost[];
    /** `spec.api.externalAddress`, if a TLS server responds there. */
    readonly liveExternalAddress?: string | undefined;
}

export interface BootstrapPlan {
    readonly kind: "bootstrap";
    readonly host: HostFacts;
    readonly nodeName: string;
    readonly peerAddress: string;
    readonly version: string;
    /**
     * True if k0s is still running after an interrupted bootstrap and other controllers may have joined it. k0s is then
     * not reinstalled.
     */
    readonly isAlreadyRunning: boolean;
    /**
     * Other hosts that hold an unused ticket of this stack, because an earlier run chose them as the first controller.
     */
    readonly staleTicketHosts: readonly HostFacts[];
}

export type BootstrapDecision = BootstrapPlan | { readonly kind: "exists"; readonly why: string } | Refusal;

const NOT_BLANK_ADVICE = adviceText([
    "If the hosts belong to a cluster, make its controllers reachable and start k0s on them: the " +
        "cluster is then adopted.",
    START_REQUIRES_DATA_WARNING,
    "For a new cluster, every listed host must be reachable and blank.",
]);

/** The inputs by which a program states that its cluster exists already. */
export function inputsRequiringCluster({ cluster, adopt }: NodeInputs): string[] {
    return [
        ...(cluster.id === undefined ? [] : ["`cluster.id`"]),
        ...(cluster.caFingerprint === undefined ? [] : ["`cluster.caFingerprint`"]),
        ...(adopt === "required" ? ['`adopt: "required"`'] : []),
    ];
}

/**
 * Explains why the program or the Pulumi state implies that the cluster exists already. Undefined if neither does.
 * `knownClusterId` is the cluster that these hosts belong to according to the state.
 */
export function describeDeclaredCluster(inputs: NodeInputs, knownClusterId?: string): string | undefined {
    const names = inputsRequiringCluster(inputs);
    if (names.length > 0) return `the program requires an existing cluster (${names.join(", ")})`;
    return knownClusterId && `the state has nodes of cluster ${knownClusterId}`;
}

export function planBootstrap(
    { first, others, liveExternalAddress }: HostSurvey,
    inputs: NodeInputs,
    knownClusterId?: string,
): BootstrapDecision {
    const hasThisStacksTicket = (host: HostFacts): boolean =>
        parseOwner(findTicketMarker(host)?.owner ?? "").stack === parseOwner(inputs.owner).stack;
    const firstHasTicket = isReachable(first) && hasThisStacksTicket(first);
    // This stack has already started etcd on the first host, so finishing that bootstrap creates no second cluster.
    if (firstHasTicket && hasEtcdEverStarted(first)) {
        const isAlreadyRunning =
            first.status.state === "responding" && others.some((host) => !isReachable(host) || hasK0sState(host));
        return planBootstrapOnHost(first, inputs, { staleTicketHosts: [], isAlreadyRunning });
    }

    const runningController = [first, ...others].find(servesCluster);
    const why =
        describeDeclaredCluster(inputs, knownClusterId) ??
        (runningController && `${runningController.address} is a running controller`);
    if (why !== undefined) return { kind: "exists", why };

    // The first host may be listed again under another address.
    const peers = others.filter((host) => !isSameHost(host, first));
    const staleTicketHosts = peers
        .filter(isReachable)
        .filter((host) => hasThisStacksTicket(host) && !hasK0sState(host));
    const peersWithoutStaleTicket = peers.filter((host) => !staleTicketHosts.some((stale) => stale === host));
    // A host on which this stack began a bootstrap is no sign of an existing cluster.
    const hostsThatMustBeBlank = firstHasTicket ? peersWithoutStaleTicket : [first, ...peersWithoutStaleTicket];
    const blockers = hostsThatMustBeBlank.flatMap(bootstrapBlockersOn);
    if (liveExternalAddress !== undefined)
        blockers.push(`${liveExternalAddress} (spec.api.externalAddress): an API server responds`);
    if (blockers.length > 0 || !isReachable(first)) return refuseBootstrap(blockers);
    // Check for cloned machine IDs before a ticket is issued. A ticket is bound to its host's machine ID, so giving a
    // clone a new machine ID later would invalidate the ticket.
    const cloneRefusal = refuseFutureJoins(findClonedHosts([first, ...peers.filter(isReachable)]));
    return (
        cloneRefusal ??
        refuseFailedHostChecks(first, inputs) ??
        planBootstrapOnHost(first, inputs, { staleTicketHosts, isAlreadyRunning: false })
    );
}

export function refuseBootstrap(evidence: readonly string[]): Refusal {
    return {
        ...refuse("cannot bootstrap: a cluster may already exist", evidence, { topic: "bootstrap-refused" }),
        advice: NOT_BLANK_ADVICE,
    };
}

export function isReachable(host: SurveyedHost): host is HostFacts {
    return !("unreachable" in host);
}

/** True if the host is a running controller. A host that still holds a ticket has not finished its bootstrap. */
export function servesCluster(host: SurveyedHost): boolean {
    if (!isReachable(host) || findTicketMarker(host) !== undefined) return false;
    return host.status.state === "responding" && host.status.role === "controller";
}

/** True if the host has a k0s service, k0s data, or a running k0s daemon (detected by its lock file). */
export function hasK0sState(host: HostFacts): boolean {
    return k0sUnitOf(host) !== undefined || hasK0sData(host) || host.isDaemonLockHeld;
}

/** True if etcd has run on the host: it has left a database and its IDs on disk. */
function hasEtcdEverStarted({ data }: HostFacts): boolean {
    return data.etcdDatabase && data.etcdIds !== undefined;
}

function isSameHost(host: SurveyedHost, first: SurveyedHost): boolean {
    return isReachable(host) && isReachable(first) && mayBeSameHost(host, first);
}

function bootstrapBlockersOn(host: SurveyedHost): string[] {
    if (!isReachable(host)) return [`${host.address}: unreachable: ${host.unreachable}`];
    const marker = ownershipMarkerOf(host);
    const blocker = [
        findTicketMarker(host) && `${marker?.owner} has begun a bootstrap on it`,
        hasK0sState(host) ? "it has a k0s service or k0s data" : undefined,
        marker && `it is marked as a node of cluster ${marker.clusterId}`,
        // k0sctl's lock on the host blocks every operation.
        refuseIfK0sctlLocked(host)?.what,
    ].find((reason) => reason !== undefined);
    return blocker === undefined ? [] : [`${host.address}: ${blocker}`];
}

function refuseFailedHostChecks(host: HostFacts, inputs: NodeInputs): Refusal | undefined {
    // Skip the checks when resuming a bootstrap. The host passed them before, and could fail them now because the
    // interrupted attempt used disk space and wrote files.
    if (findTicketMarker(host)?.operation !== undefined) return undefined;
    // The cluster's version is "" because no cluster exists yet. The checks use the `k0s.version` input instead.
    return refuseUnsuitableHost({ host, inputs }, "", inputs.k0sConfig);
}

function planBootstrapOnHost(
    host: HostFacts,
    inputs: NodeInputs,
    resumeState: Pick<BootstrapPlan, "staleTicketHosts" | "isAlreadyRunning">,
): BootstrapPlan | Refusal {
    const { version } = inputs.k0s;
    if (version === undefined) return refuse("`k0s.version` is required to bootstrap a cluster", []);
    const unsupported = describeUnsupportedVersion(version);
    if (unsupported !== undefined)
        return refuse(unsupported, [], { concern: "concurrent-change", topic: "version-mismatch" });
    const peer = selectPeerAddress(host, inputs, networkRangesOf(inputs).services);
    if (!peer.ok) return { ...refuse(peer.reason, []), advice: "Correct `privateAddress`." };
    const nodeName = nodeNameOf(host, inputs);
    return (
        refuseIfK0sctlLocked(host) ??
        refuseAddressFamily(peer.address, inputs, withApiAddress(inputs, peer.address)) ?? {
            kind: "bootstrap",
            host,
            nodeName,
            peerAddress: peer.address,
            version,
            ...resumeState,
        }
    );
}
