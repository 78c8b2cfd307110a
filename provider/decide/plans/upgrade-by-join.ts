/** Rules for upgrading a cluster by joining new nodes that already run the target version (safety.md 26). */
import type { ClusterFacts } from "../../model/cluster";
import type { NodeInputs } from "../../model/inputs";
import { isOlder, minorsBehind } from "../../model/k0s-version";
import { upgradeTarget } from "../../model/upgrade";
import { controllerVersions, joinVersion } from "../state/controller-versions";
import { membershipProtocolOf } from "../state/membership-protocol";
import type { Upgrade } from "./plan-upgrade";

type JoiningNodeInputs = Pick<NodeInputs, "role" | "upgrade" | "k0s">;

export type UpgradeByJoin = Pick<Upgrade, "from" | "to" | "binary" | "isFirstController">;

/** The upgrade that this join performs. Undefined unless the node is a controller newer than an existing one. */
export function upgradeByJoin(inputs: JoiningNodeInputs, cluster: ClusterFacts): UpgradeByJoin | undefined {
    const [from, to] = [joinVersion(cluster), upgradeTarget(inputs)];
    if (inputs.role === "worker" || to === undefined || !isOlder(from, to)) return undefined;
    return { from, to, binary: inputs.k0s.installPath, isFirstController: !controllerVersions(cluster).includes(to) };
}

/**
 * True if a joining controller could remain an etcd learner. From k0s 1.35.5, the helper (the controller that serves
 * the join) adds it as a learner, which an older k0s leader never promotes. Joining through an older helper avoids
 * that.
 */
export function learnerMayStall(cluster: ClusterFacts): boolean {
    // "C" is the protocol of the k0s versions in which members join as learners.
    return (
        membershipProtocolOf(cluster.helper.k0sVersion) === "C" && membershipProtocolOf(joinVersion(cluster)) !== "C"
    );
}

/** Whether the node should join through a controller of the oldest version instead of the present helper. */
export function needsOlderHelper(inputs: JoiningNodeInputs, cluster: ClusterFacts): boolean {
    const [helperVersion, oldestVersion] = [cluster.helper.k0sVersion, joinVersion(cluster)];
    if (helperVersion === oldestVersion) return false;
    if (helperVersion !== upgradeTarget(inputs)) return true;
    return inputs.role === "worker" ? minorsBehind(oldestVersion, helperVersion) > 0 : learnerMayStall(cluster);
}
