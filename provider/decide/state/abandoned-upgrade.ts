import { findMemberByAddress } from "../../model/addresses";
import type { ClusterFacts } from "../../model/cluster";
import type { NodeInputs } from "../../model/inputs";
import { compareVersions, isOlder } from "../../model/k0s-version";
import { upgradeTarget } from "../../model/upgrade";
import { controllerVersions } from "./controller-versions";

/**
 * Returns a drift message if an upgrade has left the controllers on different versions and the program will not finish
 * it. This controller's `version` is passed separately, because the value in `cluster` may be out of date.
 */
export function describeAbandonedUpgrade(
    cluster: Pick<ClusterFacts, "upgrade" | "members" | "controlNodes">,
    inputs: Pick<NodeInputs, "role" | "upgrade" | "k0s">,
    { peerAddress, version }: { readonly peerAddress: string; readonly version: string | undefined },
): string | undefined {
    if (inputs.role === "worker" || cluster.upgrade === undefined || version === undefined) return undefined;
    const ownMember = findMemberByAddress(cluster.members, peerAddress);
    const otherVersions = controllerVersions({
        ...cluster,
        members: cluster.members.filter((member) => member !== ownMember),
    });
    const versions = [...new Set([version, ...otherVersions])].sort(compareVersions);
    const newest = versions.at(-1) ?? version;
    const target = upgradeTarget(inputs);
    if (versions.length === 1 || (target !== undefined && !isOlder(target, newest))) return undefined;
    return (
        `an unfinished upgrade left the controllers on k0s ${versions.join(" and ")}; ` +
        `to finish it, set k0s.version to ${newest} with upgrade: "in-place"`
    );
}
