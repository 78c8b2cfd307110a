import { formatMessage } from "../../basics/message";
import { isOlder } from "../../model/versions/k0s-version";
import type { BackupSchedule, MkeConfigObject, MkeReleaseObject, WorkloadObject } from "../../model/mke";
import { qualifiedName } from "../../model/drains/workloads";

/** The namespaces of MKE's own workloads. */
export const MKE_NAMESPACES = ["mke", "k0rdent"] as const;

/**
 * A workload in those namespaces counts as MKE's if it has this label, which MKE's Helm charts set. The label that
 * mkectl uses is undocumented.
 */
const MANAGED_BY_LABEL = "app.kubernetes.io/managed-by";

/** MkeConfig condition types, all optional, that show whether the operator has finished or is still working. */
const READY_CONDITIONS = new Set(["Ready", "Available"]);
const PROGRESS_CONDITIONS = new Set(["Progressing", "Reconciling", "Upgrading"]);

/**
 * Finds a release by its `spec.version`, or else by name. Object names cannot represent every version, so `v`, case and
 * separators are ignored.
 */
export function findRelease(version: string, releases: readonly MkeReleaseObject[]): MkeReleaseObject | undefined {
    const targetVersion = normalizeVersion(version);
    return (
        releases.find(
            (release) => release.version !== undefined && normalizeVersion(release.version) === targetVersion,
        ) ??
        releases.find(
            (release) =>
                normalizeVersion(release.name) === targetVersion ||
                normalizeVersion(release.name).endsWith(`-${targetVersion}`),
        )
    );
}

function normalizeVersion(version: string): string {
    return version
        .toLowerCase()
        .replaceAll(/[^a-z0-9]+/g, "-")
        .replace(/(^|-)v(?=\d)/, "$1");
}

/** Before MKE 4.2.2, the etcd maintenance binary has no `status` command. */
export function reportsDefragmentation(config: MkeConfigObject | undefined): boolean {
    const version = config?.appliedVersion ?? config?.version;
    return version !== undefined && !isOlder(version, "v4.2.2");
}

export function describeBackupLoss(host: string, { path, isLeaderOnly }: BackupSchedule): string {
    const copies = isLeaderOnly
        ? "With `replication: LeaderOnly`, no other controller has them"
        : "Only controllers that existed at the time have copies";
    return formatMessage({
        what: `MKE's scheduled backups on ${host}${path === undefined ? "" : `, in ${path},`} are LOST with its disk`,
        evidence: `They cannot be copied ${path === undefined ? "without `spec.backup.schedule.path`" : "from this host"}. ${copies}.`,
        advice: "Copy them elsewhere before the machine is deleted.",
    });
}

/** Describes each part of MKE that is still rolling out. Empty once its add-ons have scaled. */
export function describePendingRollouts(
    config: MkeConfigObject | undefined,
    workloads: readonly WorkloadObject[],
): string[] {
    return [
        ...(config === undefined ? [] : describePendingConfig(config)),
        ...workloads.flatMap(describePendingWorkload),
    ];
}

function describePendingConfig({ generation, observedGeneration, conditions }: MkeConfigObject): string[] {
    if (observedGeneration !== undefined && observedGeneration < generation) {
        return ["the MKE operator has not reconciled MkeConfig yet"];
    }
    return conditions
        .filter(
            ({ type, status }) =>
                (READY_CONDITIONS.has(type) && status === "False") ||
                (PROGRESS_CONDITIONS.has(type) && status === "True"),
        )
        .map(
            ({ type, status, message }) => `MkeConfig reports ${type}=${status}${message === "" ? "" : `: ${message}`}`,
        );
}

/** Uses the same criteria as `kubectl rollout status`. */
function describePendingWorkload(workload: WorkloadObject): string[] {
    const { generation, observedGeneration, desiredReplicas, replicas, updatedReplicas, readyReplicas } = workload;
    if (workload.paused || !workload.hasRollingUpdates) return [];
    if (observedGeneration < generation) return [`${qualifiedName(workload)} has not been reconciled yet`];
    if (updatedReplicas === desiredReplicas && replicas === desiredReplicas && readyReplicas === desiredReplicas)
        return [];
    return [
        `${qualifiedName(workload)} has ${updatedReplicas} of ${desiredReplicas} replicas updated, ${readyReplicas} ready, ${replicas} in total`,
    ];
}

/**
 * The workloads to restart so that their pods spread over the current nodes. Skips those without pods, and those that
 * `kubectl rollout restart` would not restart.
 */
export function workloadsToRedistribute(workloads: readonly WorkloadObject[]): WorkloadObject[] {
    return workloads.filter(
        ({ labels, paused, hasRollingUpdates, desiredReplicas }) =>
            labels[MANAGED_BY_LABEL] !== undefined && !paused && hasRollingUpdates && desiredReplicas > 0,
    );
}
