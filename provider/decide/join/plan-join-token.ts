/** Decides whether a cluster can issue a long-lived worker token, what its user data installs, and when it is replaced. */
import { formatMessage } from "../../basics/message";
import { adviceText } from "../../basics/errors";
import { formatHostPort, haveCommonAddress, type HostPort } from "../../model/addresses";
import type { ClusterFacts } from "../../model/cluster";
import type { JoinTokenState, WorkerTemplate } from "../../model/options/join-token";
import { describeUnsupportedVersion, minorsBehind } from "../../model/versions/k0s-version";
import { RELEASE_ARCHITECTURES, releaseUrls } from "../../model/versions/release";
import { cloudProviderFlags } from "../host/cloud-provider";
import { inheritedSharedFlags } from "../host/shared-flags";
import { MISSING_PROFILE_ADVICE } from "../host/worker-config";
import { controllerVersions } from "../upgrade/controller-versions";
import { type Refusal, refuse } from "../plans/refusal";
import { isAddressOfOneController } from "../api-access/stranded-workers";

const HOUR_MS = 3_600_000;
/** Allows for a local clock that is ahead of the cluster's. */
const CLOCK_MARGIN_MS = 5 * 60_000;

const ADDRESS_ADVICE = adviceText([
    "Set `spec.api.externalAddress` in the controllers' `k0sConfig` to a load balancer or a virtual IP.",
    "Node-local load balancing is not enough, because it starts after the join.",
]);

export interface JoinFacts {
    readonly cluster: ClusterFacts;
    readonly externalServer: HostPort | undefined;
    /** The result of `chooseWorkerVersion`. */
    readonly k0sVersion: string;
    readonly isProfileMissing: boolean;
    /** Why k0s cannot parse `installFlags`, with their values redacted. */
    readonly flagError: string | undefined;
}

export interface JoinTokenPlan {
    readonly kind: "issue";
    readonly joinAddress: string;
    readonly k0sVersion: string;
    /** The flags that the cluster requires of every worker. */
    readonly clusterFlags: readonly string[];
    readonly warnings: readonly string[];
}

export function planJoinToken(facts: JoinFacts, template: WorkerTemplate): JoinTokenPlan | Refusal {
    const { cluster, externalServer, k0sVersion } = facts;
    if (cluster.mke) {
        const what = "the cluster runs MKE, whose workers need registry settings and an entry in MkeConfig";
        return { ...refuse(what, []), advice: "User data provides neither. Add workers with `MkeWorkerPool`." };
    }
    if (externalServer === undefined || isAddressOfOneController(cluster, externalServer.host)) {
        const evidence =
            externalServer === undefined
                ? "the cluster has no external address"
                : `${externalServer.host} leads to a single controller`;
        return { ...refuse("the join address would not outlive the controllers", [evidence]), advice: ADDRESS_ADVICE };
    }
    if (facts.flagError !== undefined)
        return {
            ...refuse(`k0s rejects \`installFlags\`: ${facts.flagError}`, []),
            advice: "`k0s install worker --help` lists the flags.",
        };
    if (facts.isProfileMissing) return refuse(`the cluster has no such worker profile: ${MISSING_PROFILE_ADVICE}`, []);
    const refusal = refuseWorkerVersion(k0sVersion, template);
    if (refusal !== undefined) return refusal;
    const flagFacts = {
        helperArgs: cluster.helperController.args ?? [],
        role: "worker",
        installFlags: template.installFlags,
    } as const;
    const newestVersion = controllerVersions(cluster).at(-1) ?? k0sVersion;
    const versionWarning = formatMessage({
        what: `the user data installs k0s ${k0sVersion}, which a controller still runs`,
        advice: `Run \`pulumi up\` again once all controllers run ${newestVersion}.`,
    });
    return {
        kind: "issue",
        joinAddress: joinAddressOf(externalServer),
        k0sVersion,
        clusterFlags: [
            ...inheritedSharedFlags(flagFacts),
            ...cloudProviderFlags({ ...flagFacts, isEnabledInMke: false }),
        ],
        warnings: newestVersion === k0sVersion ? [] : [versionWarning],
    };
}

export function refuseWorkerVersion(version: string, { k0s: { checksums } }: WorkerTemplate): Refusal | undefined {
    const unsupported = describeUnsupportedVersion(version);
    if (unsupported !== undefined) return { ...refuse(unsupported, []), advice: "Upgrade the controllers first." };
    const files = Object.keys(RELEASE_ARCHITECTURES).map((arch) => releaseUrls(version, arch).asset);
    if (checksums === undefined || files.some((file) => file in checksums)) return undefined;
    return { ...refuse(`k0s.checksums has no entry for k0s ${version}`, []), advice: `Add ${files.join(" or ")}.` };
}

/**
 * The oldest version among the listed controllers. Replaced controllers are no longer listed, but leave only at the
 * end of the run, if at all. Until then a worker must not be a minor version ahead of them (safety.md 26).
 */
export function chooseWorkerVersion(cluster: ClusterFacts, listedHosts: readonly string[]): string {
    const [oldest = cluster.helperController.k0sVersion] = controllerVersions(cluster);
    const members = cluster.members.filter(({ peerHosts }) => haveCommonAddress(peerHosts, listedHosts));
    const [oldestListed = oldest] = controllerVersions({ ...cluster, members });
    return minorsBehind(oldest, oldestListed) > 0 ? oldest : oldestListed;
}

/** Why the cluster's state requires a new token, if it does. `exists`: the cluster still has the token's Secret. */
export function findReplacementReason(
    state: JoinTokenState,
    { cluster, externalServer }: JoinFacts,
    exists: boolean,
): string | undefined {
    const { clusterId, caFingerprint } = cluster.helperController;
    if (clusterId !== state.clusterId) return "the token belongs to another cluster than the controllers";
    if (caFingerprint !== state.caFingerprint) return "the cluster's CA has changed";
    if (externalServer === undefined || joinAddressOf(externalServer) !== state.joinAddress)
        return "the cluster's external address has changed";
    // Kubernetes deletes the Secret of an expired token.
    if (!exists && cluster.now < expiryOf(state)) return "the token was revoked, or lost in a restore";
    return describeExpiry(state, cluster.now);
}

/** A token is due for replacement after half of its lifetime. */
export function describeExpiry(state: JoinTokenState, now: number): string | undefined {
    const { expiresAfter, expiresAt } = state;
    const remainingMs = expiryOf(state) - now;
    if (expiresAfter === false || remainingMs > (expiresAfter * HOUR_MS) / 2) return undefined;
    return `the token ${remainingMs > 0 ? "expires" : "expired"} at ${expiresAt}`;
}

export function hasSurelyExpired(state: JoinTokenState, localNow: number): boolean {
    return localNow > expiryOf(state) + CLOCK_MARGIN_MS;
}

function expiryOf({ expiresAt }: JoinTokenState): number {
    return expiresAt === undefined ? Infinity : Date.parse(expiresAt);
}

export function joinAddressOf(server: HostPort): string {
    return `https://${formatHostPort(server)}`;
}
