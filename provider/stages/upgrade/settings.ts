/** The settings of a node whose version changes in the same update. See decide/settings/common-settings.ts. */
import type { Deadline } from "../../basics/deadline";
import { shortList } from "../../basics/text";
import { ownershipMarkerOf } from "../../decide/identity/identity";
import type { PendingWork } from "../../decide/rollout/change-sequence";
import { listKeptComponentSettings } from "../../decide/settings/common-settings";
import type { NodeSettings } from "../../model/host";
import { installedVersion, type VersionChange } from "../../decide/upgrade/plan-upgrade";
import { objectOrEmpty, type RawObject } from "../../model/raw-object";
import { readField, withField } from "../../model/settings/config-fields";
import { minorsBehind } from "../../model/versions/k0s-version";
import type { HostOperation } from "../operation";
import { type FileContent, writeOrDeleteFile } from "../service/file-content";
import type { ReconfigurePlan } from "../service/plan-reconfigure";
import { rewriteDynamicConfig } from "../service/reconfigure-service";
import { settingsRefusal } from "../service/settings-refusal";
import { action, stage } from "../stage";
import { COMMAND_SECONDS } from "../timing";

const RESOURCE_VERSION = ["metadata", "resourceVersion"];

export const REMOVALS_STAY = "The settings that the edit removed stay removed, because the new k0s may reject them.";

/** A dropped field stays in k0s.yaml if the host had it before the program did. A new minor version may exit on it. */
export function requireDroppedSettingsGone(
    operation: HostOperation,
    { from, to }: VersionChange,
    previous: NodeSettings,
    plan: ReconfigurePlan | undefined,
): void {
    const kept = listKeptComponentSettings(previous.k0sConfig, operation.inputs.k0sConfig, plan?.parsedConfig?.after);
    if (kept.length === 0 || minorsBehind(from, to) === 0) return;
    throw settingsRefusal(
        operation,
        `the program has dropped ${shortList(kept)}, but k0s ${to} would still find that in k0s.yaml`,
        {
            advice: 'To remove it, set it to `null` in `k0sConfig`, or give a worker profile `$patch: "delete"`. To keep it, declare it until the upgrade is done.',
        },
    );
}

/** True if k0s will run the version of an upgrade that this update performs, or that an earlier one has left open. */
export function runsNewVersion({ hostFacts }: HostOperation, { upgrade, rollback }: PendingWork): boolean {
    const { origin } = ownershipMarkerOf(hostFacts)?.operation ?? {};
    const isInstalled = origin !== undefined && installedVersion(hostFacts) !== origin.version;
    return rollback === undefined && (upgrade !== undefined || isInstalled);
}

/**
 * Under the new version, a rollback returns to the common settings. Controllers of the old version read the
 * ClusterConfig object too, so only the run's last controller gives it new settings for their components.
 */
export function settingsPlanOf(
    operation: HostOperation,
    update: PendingWork & { readonly reconfigure: { readonly value: ReconfigurePlan | undefined } },
): ReconfigurePlan | undefined {
    const { value: plan } = update.reconfigure;
    if (plan?.common === undefined || !runsNewVersion(operation, update)) return plan;
    const { common } = plan;
    return {
        ...plan,
        rollbackFiles: common.isDesired ? [] : common.rollbackFiles,
        encryptedRollbackFiles: common.encryptedRollbackFiles,
        dynamicConfig:
            common.lacksComponentSettings && operation.peers.hasPendingControllers() ? undefined : plan.dynamicConfig,
        keepsRemovals: true,
    };
}

/**
 * Call before the binary is replaced, and write the desired settings afterwards. If the run is killed and the host
 * reboots between any two writes, k0s then starts with settings that its version knows.
 */
export const writeCommonSettings = stage(
    "removing the dropped settings",
    COMMAND_SECONDS,
    async (operation: HostOperation, files: readonly FileContent[], deadline: Deadline) => {
        await operation.heldLock.assertHeld();
        for (const file of files) await writeOrDeleteFile(operation, file, deadline);
        if (files.length > 0) await operation.target.service("reread", operation.kind, deadline);
    },
    // It is also a step of a rollback.
    { runsAfterEngineExit: true },
);

export async function restoreClusterConfig(operation: HostOperation, spec: unknown): Promise<void> {
    await rewriteDynamicConfig(operation, { ...objectOrEmpty(await operation.cluster.kube.dynamicConfig()), spec });
}

/** Writes the `common` ClusterConfig object. Returns the `desired` one, as the successor of what was written. */
export const writeCommonObject = action(
    async (operation: HostOperation, common: RawObject, desired: RawObject) => {
        await rewriteDynamicConfig(operation, common);
        const written = await operation.cluster.kube.dynamicConfig();
        return withField(desired, RESOURCE_VERSION, readField(written, RESOURCE_VERSION));
    },
    (operation, common) => rewriteDynamicConfig.titles(operation, common),
);
