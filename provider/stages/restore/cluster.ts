/**
 * A cluster that was restored from a backup has a single controller, but its Kubernetes objects still describe the old
 * controllers, locks and rollouts. These stages of the restore bring the objects up to date.
 *
 * The poll callbacks return `{ done }` with a result, or `{ pendingReason }` to keep waiting.
 */
import { formatMessage } from "../../basics/message";
import type { Kube } from "../../adapters/kube";
import type { Deadline, PollResult } from "../../basics/deadline";
import { bestEffort } from "../../basics/best-effort";
import { formatList } from "../../basics/text";
import { readCluster } from "../../cluster/cluster-view";
import { NODE_LEASE_NAMESPACE } from "../../cluster/heartbeats";
import type { ClusterConnection } from "../../cluster/helper";
import { REMOVED_ANNOTATION, type RemovedController } from "../../cluster/removed-controllers";
import { formerControllerAddresses, type RestorePlan } from "../../decide/backups/plan-restore";
import { findStaleObjects } from "../../decide/backups/after-restore";
import { findHeldElectionLeases } from "../../decide/dead-nodes/controller-lease";
import { LOCK_NAMESPACE, LOCK_SELECTOR } from "../../lock/leases";
import { haveCommonAddress } from "../../model/addresses";
import { type EtcdMemberObject, memberIdToHex, type NodeObject } from "../../model/cluster";
import { LOST_IN_RESTORE_ANNOTATION, MISSED_RESTORE_ANNOTATION } from "../../model/recovery/restore";
import { TURN_ANNOTATIONS } from "../../model/rollout/rollout-turn";
import { CLUSTER_UPGRADE_ANNOTATION } from "../../model/versions/upgrade";
import { DEFAULT_WORKER_PROFILE } from "../../model/settings/worker-config";
import { loggedStage, stage, withWarning } from "../stage";
import { type RestoreContext, pollRestoredCluster } from "./restore-context";

const CLEANUP_STAGE = "deleting stale objects";
const API_ADDRESS_STAGE = "waiting for the new API address";
const READINESS_STAGE = "waiting for the restored controller";

export const deleteStaleObjects = loggedStage(
    CLEANUP_STAGE,
    ({ timeouts }) => timeouts.api,
    async (restoration: RestoreContext, deadline: Deadline) => {
        const unreachedWorkers = await pollRestoredCluster(restoration, { stage: CLEANUP_STAGE, deadline }, (cluster) =>
            cleanCluster(restoration, cluster, deadline),
        );
        if (unreachedWorkers.length === 0) return;
        return withWarning(
            formatMessage({
                what: `kept the Nodes of workers that were not reached: ${formatList(unreachedWorkers)}`,
                advice: "Delete those that no longer exist.",
            }),
        );
    },
);

/**
 * Removes the backup's stale Nodes, controller objects and Leases. Returns the names of the "unreached" workers. Such a
 * worker has a Node in the backup, but the restore does not handle its host, for example because the host is down.
 */
async function cleanCluster(
    { plan }: RestoreContext,
    cluster: ClusterConnection,
    deadline: Deadline,
): Promise<PollResult<string[]>> {
    const { kube } = cluster;
    const facts = await readCluster(cluster, {}, deadline);
    const stale = findStaleObjects(facts, plan);
    if (stale.restoredEtcdMember === undefined) return { pendingReason: "its EtcdMember is not up to date yet" };
    for (const { name, uid } of stale.nodes) await kube.deleteNode(name, uid);
    for (const { name, uid } of stale.etcdMembers) await kube.deleteEtcdMember(name, uid);
    for (const { name, uid } of stale.controlNodes) await kube.deleteControlNode(name, uid);
    await deleteStaleLeases(kube, plan, stale.restoredEtcdMember);
    const keptNodes = facts.nodes.filter((node) => !stale.nodes.includes(node));
    await clearRolloutAnnotations(kube, keptNodes);
    // Mark the unreached workers, so that their NotReady Nodes do not block operations on other nodes. The annotation
    // holds the time of the kubelet's last heartbeat, and is ignored after a newer heartbeat.
    for (const name of stale.unreachedWorkers)
        await kube.annotateNode(name, { [MISSED_RESTORE_ANNOTATION]: String(facts.heartbeats[name] ?? 0) });
    await resetClusterAnnotations(kube, plan, memberIdToHex(facts.helperController.etcdClusterId));
    await resetMemberAnnotations(kube, plan, stale.restoredEtcdMember);
    return { done: stale.unreachedWorkers };
}

async function deleteStaleLeases(kube: Kube, plan: RestorePlan, restoredMember: EtcdMemberObject): Promise<void> {
    // Delete pulumi-mke's own locks, which date from the time of the backup.
    for (const { name } of await kube.leases(LOCK_NAMESPACE, LOCK_SELECTOR))
        await kube.deleteLease(LOCK_NAMESPACE, name);
    // Delete two kinds of Leases of the old controllers. k0s counts its controllers by their `k0s-ctrl-*` Leases. And
    // k0s would reconcile nothing until the old leader's election Leases had expired.
    const leases = await kube.leases(NODE_LEASE_NAMESPACE);
    const restoredLeaseNames = [`k0s-ctrl-${plan.nodeName}`, restoredMember.lease];
    const staleLeaseNames = leases
        .map(({ name }) => name)
        .filter((name) => name.startsWith("k0s-ctrl-") && !restoredLeaseNames.includes(name));
    for (const { name, resourceVersion } of findHeldElectionLeases(staleLeaseNames, leases))
        await bestEffort(kube.deleteLease(NODE_LEASE_NAMESPACE, name, resourceVersion));
    for (const name of staleLeaseNames) await kube.deleteLease(NODE_LEASE_NAMESPACE, name);
}

/** Clears the records of upgrades and restarts that were in progress when the backup was taken. */
async function clearRolloutAnnotations(kube: Kube, nodes: readonly NodeObject[]): Promise<void> {
    for (const { name, annotations } of nodes)
        for (const key of [TURN_ANNOTATIONS.upgrade, TURN_ANNOTATIONS.restart])
            if (key in annotations) await kube.annotateNode(name, { [key]: null });
}

/**
 * Clears the record of a cluster upgrade, and records the old controllers as removed. The restored controller then
 * counts as the only controller, although the Pulumi state still lists the old ones.
 */
async function resetClusterAnnotations(kube: Kube, plan: RestorePlan, etcdClusterId: string): Promise<void> {
    const removedControllers = formerControllerAddresses(plan).map((addresses, index): RemovedController => ({
        addresses,
        // A placeholder that keeps the records distinct. The old controllers have no ID in the restored etcd cluster.
        memberId: String(index),
        etcdClusterId,
        wasDead: true,
    }));
    await kube.annotateCluster({
        [CLUSTER_UPGRADE_ANNOTATION]: null,
        [REMOVED_ANNOTATION]: JSON.stringify(removedControllers),
    });
}

/**
 * The restored controller's EtcdMember may still have pulumi-mke's annotations from the backup. Deletes them (`null`),
 * and records the "lost" hosts, which the user has declared permanently gone.
 */
async function resetMemberAnnotations(kube: Kube, plan: RestorePlan, restoredMember: EtcdMemberObject): Promise<void> {
    const inheritedKeys = Object.keys(restoredMember.annotations).filter((key) => key.startsWith("pulumi-mke/"));
    const annotations = {
        ...Object.fromEntries(inheritedKeys.map((key) => [key, null])),
        [LOST_IN_RESTORE_ANNOTATION]: plan.lostHosts.flat().join(","),
    };
    await kube.patchEtcdMember(restoredMember.name, restoredMember.uid, { annotations });
}

/**
 * Waits until the worker profile's ConfigMap lists the restored controller. A starting worker configures its node-local
 * load balancer from that profile, and receives updates only through that balancer, so stale addresses would cut it
 * off.
 */
export const waitForApiAddress = stage(
    API_ADDRESS_STAGE,
    ({ timeouts }) => timeouts.api,
    async (restoration: RestoreContext, deadline: Deadline) => {
        await pollRestoredCluster<true>(restoration, { stage: API_ADDRESS_STAGE, deadline }, async (cluster) => {
            if (restoration.plan.settings.apiAccess !== "node-local") return { done: true };
            const profile = await cluster.kube.mke.workerConfig(DEFAULT_WORKER_PROFILE, restoration.plan.version);
            const isCurrent =
                profile === undefined || haveCommonAddress(profile.apiServers, cluster.helperControllerFacts.addresses);
            return isCurrent
                ? { done: true }
                : { pendingReason: `the worker profile still lists ${profile.apiServers.join(", ")}` };
        });
    },
);

export const waitForRestoredController = loggedStage(
    READINESS_STAGE,
    ({ timeouts }) => timeouts.api,
    async (restoration: RestoreContext, deadline: Deadline) => {
        await pollRestoredCluster<true>(restoration, { stage: READINESS_STAGE, deadline }, async ({ kube }) =>
            (await kube.isReady("/readyz")) ? { done: true } : { pendingReason: "its API server is not ready" },
        );
    },
);
