/**
 * Tracks a node's k0s upgrade from start to finish, so that a later `pulumi up` can resume an interrupted upgrade. This
 * file writes two records:
 * - The host's marker says that this node is being upgraded.
 * - An annotation on the cluster (`UpgradeRecord`) lists the versions that controllers may run during the upgrade.
 *   Without the annotation, pulumi-mke refuses to work on a cluster whose controllers run different versions.
 */
import { type Deadline, waitFor } from "../../basics/deadline";
import { omitUndefined } from "../../basics/omit-undefined";
import { needsChecksums } from "../../decide/upgrade/plan-rollback";
import type { Upgrade, VersionChange } from "../../decide/upgrade/plan-upgrade";
import { controllerVersions, versionOfMember } from "../../decide/upgrade/controller-versions";
import { unfinishedUpdatesOnNode } from "../../decide/rollout/unfinished-update";
import { compareVersions, isSameKubernetesVersion } from "../../model/versions/k0s-version";
import {
    CLUSTER_UPGRADE_ANNOTATION,
    ROLLOUT_ANNOTATION,
    type UpgradeRecord,
    parseUpgradeRecord,
    upgradeTarget,
} from "../../model/versions/upgrade";
import { buildBaselineAnnotation } from "../health/baseline";
import { type HostOperation, nodeInCluster, type Operation, runsWorkloads } from "../operation";
import { writeHostMarker, buildOperationRecord } from "../record-operation";
import { findNodeMember } from "../service/reconfigure-service";
import { stage } from "../stage";
import { COMMAND_SECONDS } from "../timing";
import { removeUpgradeFiles, previousBinaryPath, restoreRunningBinary } from "./binary";
import { readPreUpgradeState } from "./rollback";
import { ownershipMarkerOf } from "../../decide/identity/identity";
import type { Member } from "../../model/cluster";

const VERIFY_STAGE = "verifying the version";

/** Whether an earlier run began to upgrade this node. */
export function hasUnfinishedUpgrade(operation: HostOperation): boolean {
    return unfinishedUpdatesOnNode(nodeInCluster(operation)).includes("upgrade");
}

/** Records the start of the upgrade in the marker and, for a controller, in the cluster annotation. */
export const recordUpgrade = stage(
    "recording the upgrade",
    COMMAND_SECONDS,
    async (operation: HostOperation, upgrade: Upgrade, deadline: Deadline) => {
        const { from, to, binary } = upgrade;
        const { heldLock, kind } = operation;
        await heldLock.assertHeld();
        // An upgrade saves the old binary at `previousBinaryPath`, for a rollback. Unless this upgrade is being
        // resumed, a file at that path is a leftover and must not be restored.
        if (!hasUnfinishedUpgrade(operation))
            await operation.target.removeFiles([previousBinaryPath(binary)], deadline);
        const existingRecord = ownershipMarkerOf(operation.hostFacts)?.operation;
        // `origin` describes the node before the upgrade, for a rollback. A resumed upgrade keeps the recorded one.
        let origin = existingRecord?.kind === "upgrade" ? existingRecord.origin : { version: from };
        if (origin !== undefined && needsChecksums(origin, upgrade))
            origin = await readPreUpgradeState(operation, origin.version, deadline);
        // It also keeps the settings that an earlier attempt may have written.
        const earlier = existingRecord?.kind === "upgrade" ? existingRecord : {};
        await writeHostMarker(
            operation,
            { ...earlier, ...buildOperationRecord(operation, "upgrade"), ...omitUndefined({ origin }) },
            deadline,
        );
        if (kind === "controller") await permitMixedVersions(operation, to);
    },
    { retriesApi: true },
);

/** Writes the cluster annotation, which permits the controllers' current versions and the target version `to`. */
export async function permitMixedVersions(
    { cluster, clusterFacts, heldLock, inputs }: Operation,
    to: string,
): Promise<void> {
    const versions = [...new Set([...controllerVersions(clusterFacts), to])].sort(compareVersions);
    const record: UpgradeRecord = { owner: inputs.owner, versions };
    // The first controller to upgrade also records which system pods are already failing (the "baseline"). Later health
    // checks then do not blame the upgrade for those pods.
    const baseline = clusterFacts.upgrade === undefined ? await buildBaselineAnnotation(cluster.kube) : {};
    const rollout = omitUndefined({ [ROLLOUT_ANNOTATION]: upgradeTarget(inputs) });
    await heldLock.assertHeld();
    await cluster.kube.annotateCluster({
        [CLUSTER_UPGRADE_ANNOTATION]: JSON.stringify(record),
        ...rollout,
        ...baseline,
    });
}

/**
 * Waits until the running k0s, the Node and the ControlNode (k0s's API object for a controller) report the new version.
 * The next node's upgrade reads the cluster's versions from those objects.
 */
export const verifyVersion = stage(
    VERIFY_STAGE,
    ({ timeouts }) => timeouts.ready,
    (operation: HostOperation, upgrade: VersionChange, deadline: Deadline) =>
        waitFor<string>({
            stage: VERIFY_STAGE,
            host: operation.target.address,
            deadline,
            poll: async () => {
                const mismatch = await describeVersionMismatch(operation, upgrade, deadline);
                return mismatch === undefined ? { done: upgrade.to } : { pendingReason: mismatch };
            },
        }),
);

async function describeVersionMismatch(
    operation: HostOperation,
    { to, binary }: VersionChange,
    deadline: Deadline,
): Promise<string | undefined> {
    const { target, inputs, cluster, kind, nodeName, peerAddress } = operation;
    // A controller that has just joined is not in the member list, which was read before the join.
    const member = findNodeMember(operation) ?? { name: nodeName, peerHosts: [peerAddress] };
    if (kind === "controller" && versionOfMember(member, { controlNodes: await cluster.kube.controlNodes() }) !== to) {
        return `the ControlNode does not report ${to}`;
    }
    const kubeletVersion = runsWorkloads(operation) ? (await cluster.kube.node(nodeName))?.kubeletVersion : undefined;
    if (kubeletVersion !== undefined && !isSameKubernetesVersion(kubeletVersion, to))
        return `the Node reports kubelet ${kubeletVersion}`;
    const status = await target.k0sStatus({ dataDir: inputs.dataDir, k0sPath: binary }, deadline);
    if (status.state !== "responding") return `k0s does not respond: ${status.reason}`;
    return status.version === to ? undefined : `k0s ${status.version} is running`;
}

/** Removes what the upgrade has left on the host and on the cluster. */
export const completeUpgrade = stage(
    "completing the upgrade",
    COMMAND_SECONDS,
    async (operation: HostOperation, deadline: Deadline) => {
        await operation.heldLock.assertHeld();
        // An abandoned upgrade may have installed the new binary without restarting k0s. In that case, put the old
        // binary back, or the next reboot would upgrade the node.
        if (hasUnfinishedUpgrade(operation)) await restoreRunningBinary(operation, deadline);
        await removeUpgradeFiles(operation, deadline);
        await clearUpgradeRecordIfDone(operation);
    },
    { retriesApi: true },
);

/**
 * Deletes the annotation that permits mixed versions once all controllers, except `removedMember`, run the same
 * version.
 */
export async function clearUpgradeRecordIfDone(
    { cluster: { kube }, clusterFacts, kind }: Operation,
    removedMember?: Member,
): Promise<void> {
    const record = parseUpgradeRecord(await kube.clusterAnnotations());
    if (record === undefined) return;
    const members = clusterFacts.members.filter(({ id }) => id !== removedMember?.id);
    const [version, ...otherVersions] = controllerVersions({ members, controlNodes: await kube.controlNodes() });
    // A worker's update does not hold the control plane's lock. So a controller may have just written the annotation,
    // and still be running the old version. A worker therefore deletes the annotation only if the controllers run the
    // newest version in the record.
    const mayBeStarting = kind === "worker" && version !== record.versions.at(-1);
    if (otherVersions.length === 0 && !mayBeStarting)
        await kube.annotateCluster({ [CLUSTER_UPGRADE_ANNOTATION]: null });
}
