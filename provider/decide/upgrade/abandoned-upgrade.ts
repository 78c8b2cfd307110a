import { findMemberByAddress } from "../../model/addresses";
import type { Drift } from "../../model/drift";
import type { ClusterFacts } from "../../model/cluster";
import type { NodeInputs } from "../../model/inputs";
import { compareVersions, isOlder } from "../../model/versions/k0s-version";
import { upgradeTarget, type VersionInputs } from "../../model/versions/upgrade";
import { controllerVersions } from "./controller-versions";

/**
 * Detects an upgrade that stopped halfway and that the Pulumi program no longer requests. For example, c1 was upgraded
 * to 1.36, c2 still runs 1.35, and the user has set `k0s.version` back to 1.35. No `pulumi up` will then upgrade c2.
 * Returns undefined if there is no such upgrade.
 *
 * `peerAddress` and `version` describe this resource's controller. The version is passed separately because the value
 * in `cluster` may be out of date.
 */
export function abandonedUpgradeDrift(
    cluster: Pick<ClusterFacts, "upgrade" | "members" | "controlNodes">,
    inputs: Pick<NodeInputs, "role"> & VersionInputs,
    { peerAddress, version }: { readonly peerAddress: string; readonly version: string | undefined },
): Drift | undefined {
    // `cluster.upgrade` is set while an upgrade that pulumi-mke began is incomplete.
    if (inputs.role === "worker" || cluster.upgrade === undefined || version === undefined) return undefined;
    const ownMember = findMemberByAddress(cluster.members, peerAddress);
    const otherVersions = controllerVersions({
        ...cluster,
        members: cluster.members.filter((member) => member !== ownMember),
    });
    const versions = [...new Set([version, ...otherVersions])].sort(compareVersions);
    const newest = versions.at(-1) ?? version;
    // A controller that already runs its declared version holds nothing up.
    const target = upgradeTarget(inputs) ?? (inputs.k0s.version === version ? version : undefined);
    if (versions.length === 1 || (target !== undefined && !isOlder(target, newest))) return undefined;
    return { kind: "upgrade-abandoned", subject: versions.join(" and "), newest };
}
