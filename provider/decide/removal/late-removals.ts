import { shortList } from "../../basics/text";
import type { ClusterFacts } from "../../model/cluster";
import { findKeyInComponent } from "../../model/program/intent";
import { minorsBehind } from "../../model/versions/k0s-version";
import type { RemovalContext } from "../../model/program/manifest";
import { versionOfMember } from "../upgrade/controller-versions";
import { findNodeAndMember } from "../dead-nodes/dead-nodes";
import type { RecordedNode } from "../identity/recorded-nodes";
import { controllerRoster, listDeparting } from "../inventory/roster";
import { PLANNING_UPGRADE } from "../upgrade/plan-upgrade";
import { type Refusal, refuse } from "../plans/refusal";

/**
 * Refuses a run that both deletes a controller and upgrades workers beyond that controller's minor version.
 *
 * For example, the program drops c1 (1.35) from `hosts` of the control plane with this `prefix`, and moves workers to 1.36.
 * A kubelet must not be newer than any API server, so c1 would have to be removed first. That is impossible: Pulumi
 * runs deletes last, and the provider receives a deleted resource's state only in that call (safety.md 26).
 */
export function refuseLateRemovals(
    prefix: string,
    workerTargetVersions: readonly string[],
    cluster: ClusterFacts,
    departures: RemovalContext,
): Refusal | undefined {
    // A replaced controller leaves before the workers' upgrade.
    const rows = controllerRoster(cluster, prefix, departures).filter(({ resource }) => resource === undefined);
    const dropped = listDeparting(rows).filter((node) => findKeyInComponent(prefix, node) !== undefined);
    const blocksWorkerUpgrade = (node: RecordedNode): boolean => {
        const { member } = findNodeAndMember(node, cluster);
        const version = member?.health === "healthy" ? versionOfMember(member, cluster) : undefined;
        return version !== undefined && workerTargetVersions.some((target) => minorsBehind(version, target) > 0);
    };
    const blockingControllers = dropped.filter(blocksWorkerUpgrade);
    if (blockingControllers.length === 0) return undefined;
    const lateRemoval = `Pulumi would remove ${shortList(blockingControllers.map(({ host }) => host))} only at the end of this run`;
    const what = "the workers cannot move to a new minor version while an older controller is running";
    return {
        ...refuse(what, [lateRemoval], "upgrade-refused"),
        ...PLANNING_UPGRADE,
        advice: "Apply the change of `hosts` with the previous `k0s.version` first, then change the version in a second `pulumi up`.",
    };
}
