/**
 * Rules for upgrading a cluster by joining new nodes that already run the target version (safety.md 26). For example,
 * c4 joins with k0s 1.36 while c1 to c3 still run 1.35. Three versions matter:
 * - The version of the helper: the existing controller through which the new node joins.
 * - `oldestControllerVersion`: during an upgrade, the version of the oldest healthy controller. Otherwise, the helper's version.
 * - `upgradeTarget`: the new node's `k0s.version`, if its inputs allow upgrades. Otherwise, undefined.
 */
import type { ClusterFacts } from "../../model/cluster";
import type { NodeInputs } from "../../model/inputs";
import { isOlder, minorsBehind } from "../../model/k0s-version";
import { upgradeTarget } from "../../model/upgrade";
import { controllerVersions, oldestControllerVersion } from "../state/controller-versions";
import { membershipProtocolOf } from "../state/membership-protocol";
import type { Upgrade } from "./plan-upgrade";

type JoiningNodeInputs = Pick<NodeInputs, "role" | "upgrade" | "k0s">;

export type UpgradeByJoin = Pick<Upgrade, "from" | "to" | "binary" | "isFirstController">;

/** The upgrade that this join performs. Undefined unless the node is a controller newer than an existing one. */
export function upgradeByJoin(inputs: JoiningNodeInputs, cluster: ClusterFacts): UpgradeByJoin | undefined {
    const [from, to] = [oldestControllerVersion(cluster), upgradeTarget(inputs)];
    if (inputs.role === "worker" || to === undefined || !isOlder(from, to)) return undefined;
    return { from, to, binary: inputs.k0s.installPath, isFirstController: !controllerVersions(cluster).includes(to) };
}

/**
 * True if a joining controller could remain an etcd learner indefinitely. A helper with k0s 1.35.5 or later adds new
 * members as learners, and relies on the leading k0s controller to promote them. A leader with an older k0s never
 * promotes learners. An older helper avoids the problem, because it adds new members as voters.
 */
export function learnerMayStall(cluster: ClusterFacts): boolean {
    // "C" is the protocol of the k0s versions in which members join as learners.
    return (
        membershipProtocolOf(cluster.helperController.k0sVersion) === "C" &&
        membershipProtocolOf(oldestControllerVersion(cluster)) !== "C"
    );
}

/** Whether the node should join through a controller of the oldest version instead of the present helper. */
export function needsOlderHelper(inputs: JoiningNodeInputs, cluster: ClusterFacts): boolean {
    const [helperVersion, oldestVersion] = [cluster.helperController.k0sVersion, oldestControllerVersion(cluster)];
    if (helperVersion === oldestVersion) return false;
    // The helper has already been upgraded, so it suits only a node that requests the helper's version.
    if (helperVersion !== upgradeTarget(inputs)) return true;
    // Even then, a worker must not be a minor version ahead of any controller, and a controller must become a voter.
    return inputs.role === "worker" ? minorsBehind(oldestVersion, helperVersion) > 0 : learnerMayStall(cluster);
}
