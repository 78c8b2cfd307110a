/**
 * Decides which Nodes a check takes into account (safety.md 22). Controllers and the workers of any stack always count.
 * The other workers, the "group", come and go without a run, and often leave their Nodes behind.
 */
import { isControllerNode } from "../../model/membership/node-identity";
import type { ClusterFacts, NodeObject } from "../../model/cluster";
import { SILENCED_ANNOTATION } from "../../model/membership/worker-group";
import { isScalingInOrOut, isUnmanaged } from "./autoscaled";
import { assessLiveness, hasHeartbeat } from "../dead-nodes/liveness";
import type { OperationRecord } from "../../model/host";

/**
 * What a check protects:
 * - `join`, `removal`: a membership change, which needs a healthy cluster.
 * - `update`: a restart, an upgrade, a maintenance or a change of settings.
 * - `cut-off`: a step after which a worker could not return, such as the removal of its API server.
 */
export type CheckPurpose = "join" | "removal" | "update" | "cut-off";

/** `aliveBefore` names Nodes that were alive before a change that an earlier run may have begun. */
export function nodesThatCount(
    cluster: ClusterFacts,
    purpose: CheckPurpose,
    aliveBefore: readonly string[] = [],
): NodeObject[] {
    const { nodes, now, heartbeats } = cluster;
    const { joinToken, runStartedAt = 0 } = cluster.workerGroup ?? {};
    const group = new Set(unmanagedWorkers(cluster));
    if (group.size === 0) return [...nodes];
    // Without a token, nothing suggests that a silent group was scaled to zero.
    const since = purpose === "removal" && joinToken === undefined ? 0 : runStartedAt;
    // An update may be what brings the group back.
    const hasStoppedEarlierRun = ({ name, annotations }: NodeObject): boolean =>
        purpose !== "update" && annotations[SILENCED_ANNOTATION] === String(heartbeats[name]);
    const silenced = findSilencedGroup(
        cluster,
        (node) =>
            (heartbeats[node.name] ?? 0) >= since || aliveBefore.includes(node.name) || hasStoppedEarlierRun(node),
    );
    const counts = (node: NodeObject): boolean => {
        if (purpose === "cut-off")
            return (
                joinToken === undefined || assessLiveness({ node, member: undefined }, cluster).livenessState !== "dead"
            );
        if (isScalingInOrOut(node, now)) return false;
        if (hasHeartbeat(node, cluster)) return node.ready || purpose !== "update";
        return silenced.includes(node) || (purpose === "join" && joinToken !== "active");
    };
    return nodes.filter((node) => !group.has(node) || counts(node));
}

/** The workers that the change may have cut off: none of the group is left, and it does not look like one lost machine. */
function findSilencedGroup(cluster: ClusterFacts, wasAlive: (node: NodeObject) => boolean): NodeObject[] {
    const alive = cluster.nodes.filter((node) => isWorker(node, cluster) && hasHeartbeat(node, cluster));
    if (alive.some(isUnmanaged)) return [];
    const silenced = unmanagedWorkers(cluster).filter((node) => wasAlive(node) && !isScalingInOrOut(node, cluster.now));
    return silenced.length === 1 && alive.length > 0 ? [] : silenced;
}

/** The silenced workers that a later run would take for scaled in, unless they get `SILENCED_ANNOTATION`. */
export function findNewlySilenced(cluster: ClusterFacts): NodeObject[] {
    const { workerGroup, heartbeats } = cluster;
    if (workerGroup?.joinToken === undefined) return [];
    return findSilencedGroup(cluster, ({ name }) => (heartbeats[name] ?? 0) >= workerGroup.runStartedAt).filter(
        ({ name, annotations }) => annotations[SILENCED_ANNOTATION] !== String(heartbeats[name]),
    );
}

/**
 * An interrupted run may not have seen that the group went silent. So a run that continues a controller's join, or removes
 * the controller that it replaces, counts from that join.
 */
export function groupSinceJoin(
    { workerGroup, controlNodes }: ClusterFacts,
    unfinished: OperationRecord | undefined,
    isReplacedController: boolean,
): ClusterFacts["workerGroup"] {
    const joinTimes = controlNodes
        .filter(({ name }) => isReplacedController || (unfinished?.kind === "add" && unfinished.nodeName === name))
        .flatMap(({ createdAt }) => createdAt ?? []);
    if (workerGroup === undefined || joinTimes.length === 0) return workerGroup;
    return { ...workerGroup, runStartedAt: Math.min(workerGroup.runStartedAt, Math.max(...joinTimes)) };
}

export function unmanagedWorkers(cluster: ClusterFacts): NodeObject[] {
    return cluster.nodes.filter((node) => isUnmanaged(node) && isWorker(node, cluster));
}

export function isWorker(node: NodeObject, cluster: ClusterFacts): boolean {
    return !isControllerNode(node, cluster);
}
