import { shareAddress } from "../../model/addresses";
import type { ClusterFacts, Member } from "../../model/cluster";
import { compareVersions } from "../../model/k0s-version";

/** The k0s version that the member's ControlNode reports. */
export function versionOfMember(
    member: Member,
    { controlNodes }: Pick<ClusterFacts, "controlNodes">,
): string | undefined {
    const named = controlNodes.find(({ name }) => name === member.name.toLowerCase());
    return (named ?? controlNodes.find(({ addresses }) => shareAddress(addresses, member.peerHosts)))?.k0sVersion;
}

/** The distinct versions that controllers report, oldest first. */
export function controllerVersions(cluster: Pick<ClusterFacts, "members" | "controlNodes">): string[] {
    return [...new Set(cluster.members.flatMap((member) => versionOfMember(member, cluster) ?? []))].sort(
        compareVersions,
    );
}

/** During an upgrade, nodes join at the version of the oldest healthy controller: join protocols differ between versions. */
export function joinVersion(cluster: ClusterFacts): string {
    const members = cluster.members.filter(({ health }) => health === "healthy");
    const [oldest] = cluster.upgrade === undefined ? [] : controllerVersions({ ...cluster, members });
    return oldest ?? cluster.helper.k0sVersion;
}
