import { haveCommonAddress } from "../../model/addresses";
import type { ClusterFacts, Member } from "../../model/cluster";
import { compareVersions, isOlder } from "../../model/k0s-version";

/** The k0s version that the member's ControlNode reports. */
export function versionOfMember(
    member: Pick<Member, "name" | "peerHosts">,
    { controlNodes }: Pick<ClusterFacts, "controlNodes">,
): string | undefined {
    const sameNameControlNode = controlNodes.find(({ name }) => name === member.name.toLowerCase());
    return (sameNameControlNode ?? controlNodes.find(({ addresses }) => haveCommonAddress(addresses, member.peerHosts)))
        ?.k0sVersion;
}

/** The distinct versions that controllers report, oldest first. */
export function controllerVersions(cluster: Pick<ClusterFacts, "members" | "controlNodes">): string[] {
    return [...new Set(cluster.members.flatMap((member) => versionOfMember(member, cluster) ?? []))].sort(
        compareVersions,
    );
}

/**
 * True if the helper (the controller through which the cluster is accessed) was upgraded during this session.
 * `cluster.helperController` dates from the session's start, whereas ControlNodes are read for each plan.
 */
export function hasHelperBeenUpgraded(cluster: ClusterFacts): boolean {
    const { memberId, k0sVersion } = cluster.helperController;
    const member = cluster.members.find(({ id }) => id === memberId);
    return isOlder(k0sVersion, (member && versionOfMember(member, cluster)) ?? k0sVersion);
}

/** The version that a new node is compared with: during an upgrade, that of the oldest healthy controller. */
export function oldestControllerVersion(cluster: ClusterFacts): string {
    const members = cluster.members.filter(({ health }) => health === "healthy");
    const [oldest] = cluster.upgrade === undefined ? [] : controllerVersions({ ...cluster, members });
    return oldest ?? cluster.helperController.k0sVersion;
}
