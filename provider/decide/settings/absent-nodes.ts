/** Keeps the Nodes that do not count, and their pods, from failing the trial of new settings or excusing a failure. */
import { formatMessage } from "../../basics/message";
import { shortList } from "../../basics/text";
import type { ClusterFacts, NodeObject } from "../../model/cluster";
import type { DaemonSet, SystemPod, SystemRollout } from "../../model/checks/system-pods";
import { shouldRunOnNode } from "../health/system-pods";
import type { SettingChange } from "../../model/settings/changes";
import { DAEMON_SET_SETTINGS, isBelowAny } from "../../model/settings/table";
import { hasHeartbeat } from "../dead-nodes/liveness";
import { isWorker, unmanagedWorkers } from "../health/other-nodes";

export interface AbsentNodes {
    /** NotReady Nodes that do not count. */
    readonly nodes: readonly NodeObject[];
    /** Their pods in `kube-system`. */
    readonly pods: readonly SystemPod[];
    readonly daemonSets: readonly DaemonSet[];
}

/**
 * The silent workers for which the settings are not to blame, provided that their machines are gone. Settings act on all
 * workers, so only one may have gone silent, and another must live. A DaemonSet, however, stops at the first Node that it breaks.
 */
export function findLostWorkers(
    cluster: ClusterFacts,
    aliveBefore: readonly string[],
    rollouts: readonly SystemRollout[],
): NodeObject[] {
    const workers = cluster.nodes.filter((node) => isWorker(node, cluster));
    const silent = workers.filter((node) => !hasHeartbeat(node, cluster));
    const isIsolated = silent.filter(({ name }) => aliveBefore.includes(name)).length <= 1;
    const isRolling = rollouts.some(({ pods }) => pods !== undefined && pods.updated < pods.desired);
    return isIsolated && silent.length < workers.length && !isRolling ? silent : [];
}

/** Judges a rollout by its pods on the other Nodes. */
export function withoutAbsentPods(rollout: SystemRollout, { nodes, pods, daemonSets }: AbsentNodes): SystemRollout {
    if (rollout.pods === undefined) return rollout;
    const { desired, updated, available } = rollout.pods;
    const daemonSet = daemonSets.find(({ name }) => `DaemonSet/${name}` === rollout.name);
    // The name of a Deployment's pod ends in the hash of its template and a random suffix.
    const isLostReplica = ({ name, ready, deleting }: SystemPod): boolean =>
        !ready && !deleting && `Deployment/${name.replace(/(-[^-]+){2}$/, "")}` === rollout.name;
    const absent = daemonSet ? nodes.filter((node) => shouldRunOnNode(daemonSet, node)) : pods.filter(isLostReplica);
    const needed = desired - absent.length;
    if (available < needed) return rollout;
    if (updated >= needed) return { name: rollout.name, waitsFor: undefined };
    if (daemonSet === undefined || absent.length === 0) return rollout;
    // Their pods use up the DaemonSet's `maxUnavailable`.
    const names = shortList(absent.map(({ name }) => name));
    const hint = `NotReady Nodes hold it up (${names}): if their machines are gone, run \`kubectl delete node\``;
    return { ...rollout, waitsFor: `${rollout.waitsFor}; ${hint}` };
}

/** Only a warning, because not every value changes a pod template, and a cloud controller manager may delete the Nodes. */
export function forecastStalledRollout(changes: readonly SettingChange[], cluster: ClusterFacts): string[] {
    const names = changes.map(({ name }) => name).filter((name) => isBelowAny(name, DAEMON_SET_SETTINGS));
    if (names.length === 0) return [];
    const silent = unmanagedWorkers(cluster).filter((node) => !node.ready && !hasHeartbeat(node, cluster));
    if (silent.length === 0) return [];
    return [
        formatMessage({
            what: `${shortList(names)} is rolled back if silent Nodes pause the rollout of a DaemonSet`,
            evidence: `silent: ${shortList(silent.map(({ name }) => name))}`,
            advice: "If their machines are gone, run `kubectl delete node` first.",
        }),
    ];
}
