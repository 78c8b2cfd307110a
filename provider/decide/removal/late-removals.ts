import { shortList } from "../../basics/text";
import type { ClusterFacts } from "../../model/cluster";
import { findKeyInComponent } from "../../model/program/intent";
import { minorsBehind } from "../../model/versions/k0s-version";
import { hostsToNodes, DeclaredNodeIndex } from "../../model/program/declared-node-index";
import { versionOfMember } from "../upgrade/controller-versions";
import { findNodeAndMember } from "../dead-nodes/dead-nodes";
import { recordedControllers, type RecordedNode } from "../identity/recorded-nodes";
import { PLANNING_UPGRADE } from "../upgrade/plan-upgrade";
import type { ReplacementContext } from "../dead-nodes/predecessors";
import { type Refusal, refuse } from "../plans/refusal";

/**
 * Refuses a run that both deletes a controller and upgrades workers beyond that controller's minor version.
 *
 * For example, the program drops c1 (1.35) from `hosts` of the control plane `component`, and moves workers to 1.36.
 * A kubelet must not be newer than any API server, so c1 would have to be removed first. That is impossible: Pulumi
 * runs deletes last, and the provider receives a deleted resource's state only in that call (safety.md 26).
 */
export function refuseLateRemovals(
    component: Pick<NonNullable<ReplacementContext["component"]>, "prefix" | "hosts">,
    workerTargetVersions: readonly string[],
    cluster: ClusterFacts,
): Refusal | undefined {
    const declaredNodes = new DeclaredNodeIndex(hostsToNodes("controller", component));
    // A `RecordedNode` is an existing node, as described by pulumi-mke's annotations in the cluster. Pulumi deletes it
    // if it belongs to the component, and `hosts` lists neither its key nor its address ("dropped").
    const isDeleted = (node: RecordedNode): boolean =>
        findKeyInComponent(component.prefix, node) !== undefined &&
        declaredNodes.match("controller", node).disposition === "dropped";
    const blocksWorkerUpgrade = (node: RecordedNode): boolean => {
        const { member } = findNodeAndMember(node, cluster);
        const version = member?.health === "healthy" ? versionOfMember(member, cluster) : undefined;
        return version !== undefined && workerTargetVersions.some((target) => minorsBehind(version, target) > 0);
    };
    const blockingControllers = recordedControllers(cluster, []).filter(isDeleted).filter(blocksWorkerUpgrade);
    if (blockingControllers.length === 0) return undefined;
    const lateRemoval = `Pulumi would remove ${shortList(blockingControllers.map(({ host }) => host))} only at the end of this run`;
    const what = "the workers cannot move to a new minor version while an older controller is running";
    return {
        ...refuse(what, [lateRemoval], "upgrade-refused"),
        ...PLANNING_UPGRADE,
        advice: "Apply the change of `hosts` with the previous `k0s.version` first, then change the version in a second `pulumi up`.",
    };
}
