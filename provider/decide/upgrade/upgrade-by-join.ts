/**
 * Rules for upgrading a cluster by joining new nodes that already run the target version (safety.md 26). For example,
 * c4 joins with k0s 1.36 while c1 to c3 still run 1.35. Three versions matter:
 * - The version of the "helper": the existing controller through which the new node joins.
 * - `oldestControllerVersion`: the lowest version among the healthy controllers. If no upgrade is in progress, the
 *   helper's version is used.
 * - `upgradeTarget`: the new node's `k0s.version`. Undefined if the node's inputs do not allow upgrades.
 */
import type { ClusterFacts } from "../../model/cluster";
import type { NodeInputs } from "../../model/inputs";
import { isOlder, minorsBehind } from "../../model/versions/k0s-version";
import { upgradeTarget, type VersionInputs } from "../../model/versions/upgrade";
import { controllerVersions, oldestControllerVersion } from "./controller-versions";
import { membershipProtocolOf } from "../etcd/membership-protocol";
import type { Upgrade } from "./plan-upgrade";

type JoiningNodeInputs = Pick<NodeInputs, "role"> & VersionInputs;

export type UpgradeByJoin = Pick<Upgrade, "from" | "to" | "binary" | "isFirstController">;

/**
 * The version with which a node may join although some controllers are older: its `upgradeTarget`, or a version that a
 * controller already runs. So any replacement can finish an upgrade, but only one with a target can start it.
 */
export function joinTarget(inputs: JoiningNodeInputs, cluster: ClusterFacts): string | undefined {
    const version = inputs.k0s.version ?? cluster.helperController.k0sVersion;
    return controllerVersions(cluster).includes(version) ? version : upgradeTarget(inputs);
}

/**
 * Returns the upgrade that this join performs, if the node is a controller with a newer k0s than an existing
 * controller. `isFirstController` means that no controller runs the new version yet.
 */
export function upgradeByJoin(inputs: JoiningNodeInputs, cluster: ClusterFacts): UpgradeByJoin | undefined {
    const from = oldestControllerVersion(cluster);
    const to = joinTarget(inputs, cluster);
    if (inputs.role === "worker" || to === undefined || !isOlder(from, to)) return undefined;
    return { from, to, binary: inputs.k0s.installPath, isFirstController: !controllerVersions(cluster).includes(to) };
}

/**
 * True if a joining controller could remain an etcd learner indefinitely. A helper with k0s 1.35.5 or later adds new
 * members as learners, and relies on the leading k0s controller to promote them. A leader with an older k0s never
 * promotes learners. An older helper avoids the problem, because it adds new members as voters.
 */
export function learnerMayStall(cluster: ClusterFacts): boolean {
    // pulumi-mke groups k0s versions into "A", "B" and "C" by how they manage etcd members. Only "C" uses learners.
    return (
        membershipProtocolOf(cluster.helperController.k0sVersion) === "C" &&
        membershipProtocolOf(oldestControllerVersion(cluster)) !== "C"
    );
}

/** Whether the node should join through a controller of the oldest version instead of the present helper. */
export function needsOlderHelper(inputs: JoiningNodeInputs, cluster: ClusterFacts): boolean {
    const helperVersion = cluster.helperController.k0sVersion;
    const oldestVersion = oldestControllerVersion(cluster);
    if (helperVersion === oldestVersion) return false;
    // The controllers run mixed versions, say 1.35 and 1.36, and the helper runs 1.36. A node that does not request
    // 1.36 must join through a 1.35 controller.
    if (helperVersion !== inputs.k0s.version) return true;
    // The node requests the helper's version. A worker still needs an older helper if the worker would be a minor
    // version ahead of any controller. A controller needs an older helper if it might never be promoted to etcd voter.
    return inputs.role === "worker" ? minorsBehind(oldestVersion, helperVersion) > 0 : learnerMayStall(cluster);
}
