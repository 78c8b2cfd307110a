import { haveCommonAddress } from "../../model/addresses";
import type { ClusterFacts, Member } from "../../model/cluster";
import { compareVersions, isOlder, minorsBehind, parseVersion } from "../../model/versions/k0s-version";

/** The k0s version that the etcd member's ControlNode (k0s's custom resource for a controller) reports. */
export function versionOfMember(
    member: Pick<Member, "name" | "peerHosts">,
    { controlNodes }: Pick<ClusterFacts, "controlNodes">,
): string | undefined {
    const controlNode =
        controlNodes.find(({ name }) => name === member.name.toLowerCase()) ??
        controlNodes.find(({ addresses }) => haveCommonAddress(addresses, member.peerHosts));
    return controlNode?.k0sVersion;
}

/** True if controllers of these versions may run side by side: they are at most one minor version apart. */
export function areWithinSkew(versions: readonly string[]): boolean {
    return versions.every(
        (version) =>
            parseVersion(version) !== undefined && versions.every((other) => minorsBehind(version, other) <= 1),
    );
}

/** The distinct versions that controllers report, oldest first. */
export function controllerVersions(cluster: Pick<ClusterFacts, "members" | "controlNodes">): string[] {
    const versions = cluster.members.flatMap((member) => versionOfMember(member, cluster) ?? []);
    return [...new Set(versions)].sort(compareVersions);
}

/**
 * True if the helper (the controller through which the cluster is accessed) was upgraded during this session.
 * `cluster.helperController` dates from the session's start, whereas ControlNodes are read for each plan.
 */
export function hasHelperBeenUpgraded(cluster: ClusterFacts): boolean {
    const { memberId, k0sVersion: initialVersion } = cluster.helperController;
    const member = cluster.members.find(({ id }) => id === memberId);
    const reportedVersion = member && versionOfMember(member, cluster);
    return isOlder(initialVersion, reportedVersion ?? initialVersion);
}

/**
 * The version that a new node is compared with. During any tool's upgrade, this is the oldest version among the healthy
 * controllers. Otherwise it is the helper's version.
 */
export function oldestControllerVersion(cluster: ClusterFacts): string {
    const members = cluster.members.filter(({ health }) => health === "healthy");
    const versions = controllerVersions({ ...cluster, members });
    const [oldest] = cluster.upgrade === undefined && versions.length < 2 ? [] : versions;
    return oldest ?? cluster.helperController.k0sVersion;
}
