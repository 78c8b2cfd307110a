import { type Deadline, waitFor } from "../../basics/deadline";
import { defined } from "../../basics/defined";
import type { Upgrade, VersionChange } from "../../decide/plans/plan-upgrade";
import { controllerVersions, versionOfMember } from "../../decide/state/controller-versions";
import { ownUnfinishedWork } from "../../decide/state/unfinished-turn";
import { compareVersions, isSameKubernetes } from "../../model/k0s-version";
import { UPGRADE_ANNOTATION, type UpgradeRecord, upgradeRecordIn } from "../../model/upgrade";
import { upgradeBaseline } from "../health/baseline";
import { type HostOperation, nodeInCluster, type Operation, runsWorkloads } from "../operation";
import { markHost, recordOf } from "../record-operation";
import { ownMember } from "../service/reinstall-service";
import { stage } from "../stage";
import { COMMAND_SECONDS } from "../timing";
import { removeUpgradeFiles, previousPath, restoreRunningBinary } from "./binary";
import { readOrigin } from "./rollback";
import { markerOf } from "../../decide/state/identity";
import type { Member } from "../../model/cluster";

const VERIFYING = "verifying the version";

/** Whether an earlier run began to upgrade this node. */
export function hasUnfinishedUpgrade(operation: HostOperation): boolean {
    return ownUnfinishedWork(nodeInCluster(operation)).includes("upgrade");
}

/**
 * Records the upgrade in pulumi-mke's state file on the host, so that a later run can resume it. For a controller, also
 * sets the cluster annotation that permits controllers to run different versions.
 */
export const recordUpgrade = stage(
    "recording the upgrade",
    COMMAND_SECONDS,
    async (operation: HostOperation, { from, to, binary }: Upgrade, deadline: Deadline) => {
        const { held, kind } = operation;
        await held.assertHeld();
        if (!hasUnfinishedUpgrade(operation)) await operation.target.removeFiles([previousPath(binary)], deadline);
        const begun = markerOf(operation.hostFacts)?.operation;
        // `origin` describes the node before the upgrade, for a rollback. A resumed upgrade keeps the recorded one.
        const origin = begun?.kind === "upgrade" ? begun.origin : await readOrigin(operation, from, deadline);
        await markHost(operation, { ...recordOf(operation, "upgrade"), ...defined({ origin }) }, deadline);
        if (kind === "controller") await permitMixedVersions(operation, to);
    },
    { retriesApi: true },
);

export async function permitMixedVersions(
    { cluster, clusterFacts, held, inputs }: Operation,
    to: string,
): Promise<void> {
    const versions = [...new Set([...controllerVersions(clusterFacts), to])].sort(compareVersions);
    const record: UpgradeRecord = { owner: inputs.owner, versions };
    const baseline = clusterFacts.upgrade === undefined ? await upgradeBaseline(cluster.kube) : {};
    await held.assertHeld();
    await cluster.kube.annotateCluster({ [UPGRADE_ANNOTATION]: JSON.stringify(record), ...baseline });
}

/**
 * Waits until the host, the Node and the ControlNode report the new version. The next node's upgrade relies on those
 * objects.
 */
export const verifyVersion = stage(
    VERIFYING,
    ({ timeouts }) => timeouts.ready,
    (operation: HostOperation, upgrade: VersionChange, deadline: Deadline) =>
        waitFor<string>({
            stage: VERIFYING,
            host: operation.target.address,
            deadline,
            poll: async () => {
                const seen = await outdatedPart(operation, upgrade, deadline);
                return seen === undefined ? { done: upgrade.to } : { seen };
            },
        }),
);

async function outdatedPart(
    operation: HostOperation,
    { to, binary }: VersionChange,
    deadline: Deadline,
): Promise<string | undefined> {
    const { target, inputs, cluster, kind, nodeName, peerAddress } = operation;
    // A controller that has just joined is not in the member list, which was read before the join.
    const member = ownMember(operation) ?? { name: nodeName, peerHosts: [peerAddress] };
    if (kind === "controller" && versionOfMember(member, { controlNodes: await cluster.kube.controlNodes() }) !== to) {
        return `the ControlNode does not report ${to}`;
    }
    const kubelet = runsWorkloads(operation) ? (await cluster.kube.node(nodeName))?.kubeletVersion : undefined;
    if (kubelet !== undefined && !isSameKubernetes(kubelet, to)) return `the Node reports kubelet ${kubelet}`;
    const { status } = await target.probe({ dataDir: inputs.dataDir, k0sPath: binary }, deadline);
    if (status.state !== "answers") return `k0s does not respond: ${status.reason}`;
    return status.version === to ? undefined : `k0s ${status.version} is running`;
}

/** Removes what the upgrade has left on the host and on the cluster. */
export const completeUpgrade = stage(
    "completing the upgrade",
    COMMAND_SECONDS,
    async (operation: HostOperation, deadline: Deadline) => {
        await operation.held.assertHeld();
        if (hasUnfinishedUpgrade(operation)) await restoreRunningBinary(operation, deadline);
        await removeUpgradeFiles(operation, deadline);
        await releaseUpgradeRecord(operation);
    },
    { retriesApi: true },
);

/** Deletes the annotation that permits mixed versions once all controllers, except `removed`, run the same version. */
export async function releaseUpgradeRecord(
    { cluster: { kube }, clusterFacts, kind }: Operation,
    removed?: Member,
): Promise<void> {
    const record = upgradeRecordIn(await kube.clusterAnnotations());
    if (record === undefined) return;
    const members = clusterFacts.members.filter(({ id }) => id !== removed?.id);
    const [version, ...others] = controllerVersions({ members, controlNodes: await kube.controlNodes() });
    // A worker's update does not hold the control plane's lock, so a controller's upgrade may be starting concurrently.
    // Keep the annotation while the controllers all run the old version.
    const mayBeStarting = kind === "worker" && version !== record.versions.at(-1);
    if (others.length === 0 && !mayBeStarting) await kube.annotateCluster({ [UPGRADE_ANNOTATION]: null });
}
