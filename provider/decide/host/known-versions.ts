/** Decides with which versions of k0s an existing node may start. See `StartRepair.knownVersions`. */
import { findMemberByAddress } from "../../model/addresses";
import type { ClusterFacts } from "../../model/cluster";
import type { HostFacts } from "../../model/host";
import type { NodeInputs } from "../../model/inputs";
import { findNodeByName } from "../../model/membership/node-lookup";
import { compareVersions, isOlder, isSameKubernetesVersion, minorsBehind } from "../../model/versions/k0s-version";
import { ownershipMarkerOf } from "../identity/identity";
import { isActiveOrActivating, k0sUnitOf } from "../identity/scenario";
import type { RepairSituation } from "../repair/repair-plan";
import { controllerVersions, oldestControllerVersion, versionOfMember } from "../upgrade/controller-versions";
import { upgradeProblem } from "../upgrade/plan-upgrade";

/** `last` is the version that the node ran last. Another tool, or a run that failed, may have installed a `later` one since. */
export function knownVersionsOf(last: string | undefined, ...later: (string | undefined)[]): string[] {
    return last === undefined ? [] : [last, ...later.flatMap((one) => (one && isOlder(last, one) ? one : []))];
}

/** The state lacks an upgrade by another tool, so the version that the node has reported to the cluster counts too. */
export function versionsOfStoredNode({ state, cluster, nodeName, peerAddress, requested }: RepairSituation): string[] {
    const later = [requested?.k0s.version, cluster.helperController.k0sVersion];
    const member = findMemberByAddress(cluster.members, peerAddress);
    const exact = member && versionOfMember(member, cluster);
    const kubelet = findNodeByName(cluster.nodes, nodeName)?.kubeletVersion;
    const newestOf = (...versions: (string | undefined)[]): string | undefined =>
        versions
            .filter((one) => one !== undefined)
            .sort(compareVersions)
            .at(-1);
    if (exact !== undefined || kubelet === undefined)
        return knownVersionsOf(newestOf(state.k0sVersion, exact), ...later);
    // A kubelet does not report k0s's build, so assume the newest that the program permits.
    const isBuild = (one = ""): boolean => isSameKubernetesVersion(one, kubelet);
    const last = newestOf(state.k0sVersion, later.find(isBuild), kubelet.replace(/(\+.*)?$/, "+k0s"));
    return [...knownVersionsOf(last, ...later), ...knownVersionsOf(state.k0sVersion).filter(isBuild)];
}

/** The `knownVersions` of an unfinished join. Undefined if k0s is already started, or if any version may start. */
export function versionsOfResumedJoin(
    host: HostFacts,
    cluster: ClusterFacts,
    { role, k0s }: Pick<NodeInputs, "role" | "k0s">,
): string[] | undefined {
    const unit = k0sUnitOf(host);
    if (unit === undefined || isActiveOrActivating(unit)) return undefined;
    const current = cluster.helperController.k0sVersion;
    // The controllers may have been upgraded since a worker's join began.
    if (role === "worker" && isOlder(host.nextStart?.version ?? current, current)) return undefined;
    return [k0s.version ?? current, ...controllerVersions(cluster)];
}

/** True if the commands of the running maintenance may take k0s to the version on disk, as a package manager does. */
export function isPackageUpgrade(host: HostFacts, cluster: ClusterFacts, inputs: NodeInputs, from: string): boolean {
    const { maintenance, k0s, role } = inputs;
    const target = host.nextStart?.version ?? from;
    if (maintenance === undefined || maintenance.commands.length === 0 || k0s.version !== undefined) return false;
    if (target === from || ownershipMarkerOf(host)?.maintenance?.current?.id !== maintenance.id) return false;
    if (role === "worker" && minorsBehind(oldestControllerVersion(cluster), target) > 0) return false;
    return upgradeProblem({ target, cluster, inputs }, from) === undefined;
}
