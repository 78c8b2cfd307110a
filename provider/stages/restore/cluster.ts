/** The stages of a restore that bring the restored cluster's objects up to date. */
import type { Deadline, PollResult } from "../../basics/deadline";
import { optional } from "../../basics/optional";
import { NODE_LEASES, readCluster } from "../../cluster/cluster-view";
import type { ClusterConnection } from "../../cluster/helper";
import { REMOVED_ANNOTATION, type RemovedController } from "../../cluster/removed-controllers";
import { formerAddresses } from "../../decide/plans/plan-restore";
import { staleAfterRestore } from "../../decide/state/after-restore";
import { electionsWonBy } from "../../decide/state/controller-lease";
import { LOCK_NAMESPACE, LOCK_SELECTOR } from "../../lock/leases";
import { shareAddress } from "../../model/addresses";
import { memberIdToHex } from "../../model/cluster";
import { LOST_ANNOTATION, MISSED_ANNOTATION } from "../../model/restore";
import { TURN_ANNOTATIONS } from "../../model/turn";
import { UPGRADE_ANNOTATION } from "../../model/upgrade";
import { DEFAULT_PROFILE } from "../../model/worker-config";
import { milestone, stage, withWarning } from "../stage";
import { CHECK_CONTROLLER, type Restoration, untilDone } from "./restoration";

const CLEANING = "deleting stale objects";
const PUBLISHING = "waiting for the new API address";
const SERVING = "waiting for the restored controller";

export const deleteStaleObjects = milestone(
    CLEANING,
    ({ timeouts }) => timeouts.api,
    async (restoration: Restoration, deadline: Deadline) => {
        const unlisted = await untilDone(
            restoration,
            { stage: CLEANING, advice: CHECK_CONTROLLER, deadline },
            (cluster) => cleanCluster(restoration, cluster, deadline),
        );
        if (unlisted.length === 0) return;
        return withWarning(
            `kept the Nodes of workers that were not reached: ${unlisted.join(", ")}. Delete those that no longer exist`,
        );
    },
);

/** Removes the backup's stale Nodes, controller objects and Leases. Returns the names of the unreached workers. */
async function cleanCluster(
    { plan, archive }: Restoration,
    cluster: ClusterConnection,
    deadline: Deadline,
): Promise<PollResult<string[]>> {
    const { kube } = cluster;
    const facts = await readCluster(cluster, {}, deadline);
    const stale = staleAfterRestore(facts, plan, archive.facts);
    if (stale.own === undefined) return { seen: "its EtcdMember is not up to date yet" };
    for (const { name, uid } of stale.nodes) await kube.deleteNode(name, uid);
    for (const { name, uid } of stale.etcdMembers) await kube.deleteEtcdMember(name, uid);
    for (const { name, uid } of stale.controlNodes) await kube.deleteControlNode(name, uid);
    for (const { name } of await kube.leases(LOCK_NAMESPACE, LOCK_SELECTOR))
        await kube.deleteLease(LOCK_NAMESPACE, name);
    // Delete the Leases of the old controllers. k0s counts its controllers by their Leases, and would reconcile nothing
    // until the old leader's Leases had expired.
    const leases = await kube.leases(NODE_LEASES);
    const ownLeases = [`k0s-ctrl-${plan.nodeName}`, stale.own.lease];
    const lost = leases
        .map(({ name }) => name)
        .filter((name) => name.startsWith("k0s-ctrl-") && !ownLeases.includes(name));
    for (const { name, resourceVersion } of electionsWonBy(lost, leases))
        await optional(kube.deleteLease(NODE_LEASES, name, resourceVersion));
    for (const name of lost) await kube.deleteLease(NODE_LEASES, name);
    for (const { name, annotations } of facts.nodes.filter((node) => !stale.nodes.includes(node)))
        for (const key of [TURN_ANNOTATIONS.upgrade, TURN_ANNOTATIONS.restart])
            if (key in annotations) await kube.annotateNode(name, { [key]: null });
    // Annotate the Nodes of workers that the restore did not reach with their last heartbeat. The annotation is ignored
    // once the kubelet has sent a newer heartbeat.
    for (const name of stale.unreached)
        await kube.annotateNode(name, { [MISSED_ANNOTATION]: String(facts.heartbeats[name] ?? 0) });

    // Record the old controllers as removed, so that the restored one counts as the only controller although the Pulumi
    // state still lists them.
    const etcdClusterId = memberIdToHex(facts.helper.etcdClusterId);
    const removed = formerAddresses(plan).map((addresses, index): RemovedController => ({
        addresses,
        memberId: String(index),
        etcdClusterId,
    }));
    await kube.annotateCluster({ [UPGRADE_ANNOTATION]: null, [REMOVED_ANNOTATION]: JSON.stringify(removed) });
    const inherited = Object.keys(stale.own.annotations).filter((key) => key.startsWith("pulumi-mke/"));
    const annotations = {
        ...Object.fromEntries(inherited.map((key) => [key, null])),
        [LOST_ANNOTATION]: plan.lost.flat().join(","),
    };
    await kube.patchEtcdMember(stale.own.name, stale.own.uid, { annotations });
    return { done: stale.unreached };
}

/**
 * Waits until the worker profile's ConfigMap lists the restored controller. A starting worker configures its node-local
 * load balancer from that profile, and receives updates only through that balancer, so stale addresses would cut it
 * off.
 */
export const waitForApiAddress = stage(
    PUBLISHING,
    ({ timeouts }) => timeouts.api,
    async (restoration: Restoration, deadline: Deadline) => {
        await untilDone<true>(
            restoration,
            { stage: PUBLISHING, advice: CHECK_CONTROLLER, deadline },
            async (cluster) => {
                if (restoration.plan.settings.apiAccess !== "node-local") return { done: true };
                const profile = await cluster.kube.mke.workerConfig(DEFAULT_PROFILE, restoration.plan.version);
                const isCurrent =
                    profile === undefined || shareAddress(profile.apiServers, cluster.helperFacts.addresses);
                return isCurrent
                    ? { done: true }
                    : { seen: `the worker profile still lists ${profile.apiServers.join(", ")}` };
            },
        );
    },
);

export const waitForRestored = milestone(
    SERVING,
    ({ timeouts }) => timeouts.api,
    async (restoration: Restoration, deadline: Deadline) => {
        await untilDone<true>(restoration, { stage: SERVING, advice: CHECK_CONTROLLER, deadline }, async ({ kube }) =>
            (await kube.isReady("/readyz")) ? { done: true } : { seen: "its API server is not ready" },
        );
    },
);
