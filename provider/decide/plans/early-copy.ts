/**
 * Decides which files (the k0s binary, image bundles) a controller's operation may copy in advance to the nodes that
 * Pulumi will process after it. Each node's own operation repeats the checks (safety.md 28).
 */
import type { HostFacts } from "../../model/host";
import { imageBundlesOf } from "../../model/image-bundles";
import { nodeKindOf, type NodeInputs } from "../../model/inputs";
import { isOlder } from "../../model/k0s-version";
import { hasProxyCredentials } from "../../model/proxy";
import { urlHasCredentials } from "../../model/secrets";
import { upgradeTarget } from "../../model/upgrade";
import { preflightFor, preflightProblems } from "../host/preflight";
import { markerOf } from "../state/identity";
import { hasK0sState } from "./bootstrap";
import { checkGuards } from "./guards";
import { installedVersion, type VersionChange } from "./plan-upgrade";

/**
 * True if copying to the node would send a password or other credentials without a configured `hostKey`. Other
 * resources cannot read the host key that is pinned in the node's own state, so they could send the credentials to an
 * impostor.
 */
export function needsPinnedHostKey({ connection, k0s, environment }: NodeInputs): boolean {
    const { hostKey, password, sudoPassword } = connection;
    const hasSecretUrl = urlHasCredentials(k0s.downloadUrl ?? "") || hasProxyCredentials(environment);
    return hostKey === undefined && ((password ?? sudoPassword) !== undefined || hasSecretUrl);
}

export interface SkippedPreparation {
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
    const binary = host.units[nodeKindOf(inputs.role)]?.args[0];
    if (from === undefined || to === undefined || binary === undefined) return undefined;
    const change = isOlder(from, to) ? { from, to, binary } : undefined;
    if (change === undefined && Object.keys(imageBundlesOf(inputs)).length === 0) return undefined;
    const marker = markerOf(host);
    if (marker?.clusterId !== clusterId || marker.owner !== inputs.owner)
        return { skipped: "the host is not marked as this resource's node" };
    if (marker.operation !== undefined) return { skipped: "the host has an unfinished operation" };
    const refusal = checkGuards({ host });
    return refusal === undefined ? { change } : { skipped: refusal.what };
}

/** True if the host has no k0s state and no marker (pulumi-mke's ownership file), and passes `checkGuards`. */
export function isUnclaimed(host: HostFacts): boolean {
    return !hasK0sState(host) && markerOf(host) === undefined && checkGuards({ host }) === undefined;
}

/** Whether a host that is about to join a cluster of this version should receive k0s before its join. */
export function shouldCopyBinaryEarly(host: HostFacts, inputs: NodeInputs, clusterVersion: string): boolean {
    const { version = clusterVersion } = inputs.k0s;
    return version === clusterVersion && host.binary?.version !== version && allowsEarlyCopy(host, inputs, version);
}

/** Whether anything may be copied to a host before it joins at this version. */
export function allowsEarlyCopy(host: HostFacts, inputs: NodeInputs, version: string): boolean {
    // The `beforeAdd` hook is guaranteed to run before any change to the host, and may set up the directory or the
    // network that the copy needs.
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
