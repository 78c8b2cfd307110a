import { type Deadline, waitFor } from "../../basics/deadline";
import { omitUndefined } from "../../basics/omit-undefined";
import type { Upgrade, VersionChange } from "../../decide/plans/plan-upgrade";
import { controllerVersions, versionOfMember } from "../../decide/state/controller-versions";
import { unfinishedWorkOnNode } from "../../decide/state/unfinished-turn";
import { compareVersions, isSameKubernetesVersion } from "../../model/k0s-version";
import { CLUSTER_UPGRADE_ANNOTATION, type UpgradeRecord, parseUpgradeRecord } from "../../model/upgrade";
import { buildBaselineAnnotation } from "../health/baseline";
import { type HostOperation, nodeInCluster, type Operation, runsWorkloads } from "../operation";
import { writeHostMarker, buildOperationRecord } from "../record-operation";
import { findNodeMember } from "../service/reinstall-service";
import { stage } from "../stage";
import { COMMAND_SECONDS } from "../timing";
import { removeUpgradeFiles, previousBinaryPath, restoreRunningBinary } from "./binary";
import { readPreUpgradeState } from "./rollback";
import { markerOf } from "../../decide/state/identity";
import type { Member } from "../../model/cluster";

const VERIFY_STAGE = "verifying the version";

/** Whether an earlier run began to upgrade this node. */
export function hasUnfinishedUpgrade(operation: HostOperation): boolean {
    return unfinishedWorkOnNode(nodeInCluster(operation)).includes("upgrade");
}

/**
 * Records the upgrade in pulumi-mke's state file on the host, so that a later run can resume it. For a controller, also
 * sets the cluster annotation that permits controllers to run different versions.
 */
export const recordUpgrade = stage(
    "recording the upgrade",
    COMMAND_SECONDS,
    async (operation: HostOperation, { from, to, binary }: Upgrade, deadline: Deadline) => {
        const { heldLock, kind } = operation;
        await heldLock.assertHeld();
        if (!hasUnfinishedUpgrade(operation))
            await operation.target.removeFiles([previousBinaryPath(binary)], deadline);
        const existingRecord = markerOf(operation.hostFacts)?.operation;
        // `origin` describes the node before the upgrade, for a rollback. A resumed upgrade keeps the recorded one.
        const origin =
            existingRecord?.kind === "upgrade"
                ? existingRecord.origin
                : await readPreUpgradeState(operation, from, deadline);
        await writeHostMarker(
            operation,
            { ...buildOperationRecord(operation, "upgrade"), ...omitUndefined({ origin }) },
            deadline,
        );
        if (kind === "controller") await permitMixedVersions(operation, to);
    },
    { retriesApi: true },
);

export async function permitMixedVersions(
    { cluster, clusterFacts, heldLock, inputs }: Operation,
    to: string,
): Promise<void> {
    const versions = [...new Set([...controllerVersions(clusterFacts), to])].sort(compareVersions);
    const record: UpgradeRecord = { owner: inputs.owner, versions };
    // When the upgrade begins, record which system pods are already failing, so that it is not blamed for them.
    const baseline = clusterFacts.upgrade === undefined ? await buildBaselineAnnotation(cluster.kube) : {};
    await heldLock.assertHeld();
    await cluster.kube.annotateCluster({ [CLUSTER_UPGRADE_ANNOTATION]: JSON.stringify(record), ...baseline });
}

/**
 * Waits until the host, the Node and the ControlNode report the new version. The next node's upgrade relies on those
 * objects.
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
                return mismatch === undefined ? { done: upgrade.to } : { seen: mismatch };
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
    const { status } = await target.probe({ dataDir: inputs.dataDir, k0sPath: binary }, deadline);
    if (status.state !== "answers") return `k0s does not respond: ${status.reason}`;
    return status.version === to ? undefined : `k0s ${status.version} is running`;
}

/** Removes what the upgrade has left on the host and on the cluster. */
export const completeUpgrade = stage(
    "completing the upgrade",
    COMMAND_SECONDS,
    async (operation: HostOperation, deadline: Deadline) => {
        await operation.heldLock.assertHeld();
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
    // A worker's update does not hold the control plane's lock, so a controller's upgrade may be starting concurrently.
    // Keep the annotation while the controllers all run the old version.
    const mayBeStarting = kind === "worker" && version !== record.versions.at(-1);
    if (otherVersions.length === 0 && !mayBeStarting)
        await kube.annotateCluster({ [CLUSTER_UPGRADE_ANNOTATION]: null });
}
