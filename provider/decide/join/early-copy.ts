/**
 * Decides whether the k0s binary and image bundles may be copied to a host early, before its own create or update.
 *
 * If worker w1 depends on controller c1, Pulumi starts w1's operation only after c1's has finished. So c1's operation
 * copies these large files to w1 in advance. The checks in this file permit only that copy. w1's own operation checks
 * the host again (safety.md 28).
 */
import type { HostFacts } from "../../model/host";
import { imageBundlesOf } from "../../model/machine/image-bundles";
import { nodeKindOf, type NodeInputs } from "../../model/inputs";
import { isOlder } from "../../model/versions/k0s-version";
import { hasProxyCredentials } from "../../model/options/proxy";
import { urlHasCredentials } from "../../model/options/secrets";
import { upgradeTarget } from "../../model/versions/upgrade";
import { preflightFor, preflightProblems } from "../host/preflight";
import { ownershipMarkerOf } from "../identity/identity";
import { refuseIfK0sctlLocked } from "../plans/guards";
import { installedVersion, type VersionChange } from "../upgrade/plan-upgrade";

/**
 * True if an early copy would send a password or other credentials to a host whose SSH key cannot be verified. Without
 * `connection.hostKey`, w1's host key is stored only in w1's own Pulumi state. c1's operation cannot read that state,
 * so it could send the credentials to an impostor.
 */
export function risksLeakingCredentials({ connection, k0s, environment }: NodeInputs): boolean {
    const { hostKey, password, sudoPassword } = connection;
    const hasSecretUrl = urlHasCredentials(k0s.downloadUrl ?? "") || hasProxyCredentials(environment);
    return hostKey === undefined && ((password ?? sudoPassword) !== undefined || hasSecretUrl);
}

export interface SkippedPreparation {
    /** Why nothing is copied early to the node. */
    readonly skipped: string;
}

/**
 * What to copy to a node before its upgrade. `change` is undefined if the node keeps its k0s version. Such a node still
 * needs image bundles, because the upgraded controllers roll out DaemonSets with new images.
 */
export interface UpgradePreparation {
    readonly change: VersionChange | undefined;
}

/**
 * Decides what to copy to a node ahead of its upgrade. Undefined if the host has no k0s service, the inputs request no
 * in-place upgrade, or the node needs neither a new version nor image bundles.
 */
export function planUpgradePreparation(
    host: HostFacts,
    inputs: NodeInputs,
    clusterId: string,
): UpgradePreparation | SkippedPreparation | undefined {
    const from = installedVersion(host);
    const to = upgradeTarget(inputs);
    // The service's command line starts with the path of the k0s binary.
    const binary = host.units[nodeKindOf(inputs.role)]?.args[0];
    if (from === undefined || to === undefined || binary === undefined) return undefined;
    const change = isOlder(from, to) ? { from, to, binary } : undefined;
    if (change === undefined && Object.keys(imageBundlesOf(inputs)).length === 0) return undefined;
    const marker = ownershipMarkerOf(host);
    if (marker?.clusterId !== clusterId || marker.owner !== inputs.owner)
        return { skipped: "the host is not marked as this resource's node" };
    if (marker.operation !== undefined) return { skipped: "the host has an unfinished operation" };
    const refusal = refuseIfK0sctlLocked(host);
    return refusal === undefined ? { change } : { skipped: refusal.what };
}

/** Whether a host that is about to join a cluster of this version should receive k0s before its join. */
export function shouldCopyBinaryEarly(host: HostFacts, inputs: NodeInputs, clusterVersion: string): boolean {
    const { version = clusterVersion } = inputs.k0s;
    return version === clusterVersion && host.binary?.version !== version && allowsEarlyCopy(host, inputs, version);
}

/** Whether anything may be copied to a host before it joins at this version. */
export function allowsEarlyCopy(host: HostFacts, inputs: NodeInputs, version: string): boolean {
    // The `beforeAdd` hook is guaranteed to run before any change to the host, and may set up the directory or the
    // network that the copy needs. With `adopt: "required"`, the host must already be a node, so it will not join.
    if (inputs.hooks.beforeAdd.length > 0 || inputs.adopt === "required") return false;
    return preflightProblems(host, preflightFor(inputs, version), inputs.role).length === 0;
}

/**
 * True if the host still meets `minDiskMiB` after receiving `bytes`. Otherwise the copy would make its join fail the
 * disk check.
 */
export function hasRoomForEarlyCopy({ diskFreeMiB }: HostFacts, { preflight }: NodeInputs, bytes: number): boolean {
    const { minDiskMiB } = preflight;
    return minDiskMiB === false || diskFreeMiB - bytes / 2 ** 20 >= minDiskMiB;
}
