/**
 * Works out which parts of a node's configuration an update must apply. Comparing the old and new inputs
 * (`InputChanges`) is not enough: an administrator may have edited the host, or an earlier update may have been
 * interrupted. The result (`Changes`) therefore also depends on the host and on its marker, in which pulumi-mke records
 * what it has written and any unfinished operation.
 *
 * "Settings" are the inputs that configure the k0s service (`K0S_SETTINGS`). The marker records a change of settings as
 * an operation for which `isReconfiguration` holds.
 */
import { isDeepStrictEqual } from "node:util";
import { omitUndefined } from "../../basics/omit-undefined";
import { type HostFacts, type StoredNodeSettings, type OperationRecord, isReconfiguration } from "../../model/host";
import { nodeKindOf, type NodeInputs } from "../../model/inputs";
import { isContainerdDropIn } from "../../model/versions/upgrade";
import { settingsOf, findUnappliedSettings, withAppliedSettings } from "../host/applied-inputs";
import { pathsWithChangedContent, findDriftedFiles, listWrittenPaths } from "../host/file-drift";
import { findDriftedFlags, hasEnvironmentDrift, missingFlags, withoutMissingFlags } from "../host/flag-drift";
import { findFailingProcesses } from "../host/processes";
import { mergeUnitArgs } from "../host/unit-flags";
import { ownershipMarkerOf } from "../identity/identity";
import { type Impact, permits } from "../../model/rollout/impact";

/** The configuration changes that an update must apply. Repairs of a broken node are planned separately (`Repair`). */
export interface Changes {
    /** The inputs of the last successful run. */
    readonly previous: NodeInputs;
    /** The `files` input has changed, or a file that pulumi-mke wrote no longer matches that input. */
    readonly files: boolean;
    /** A containerd drop-in configuration file is written or removed, which makes k0s restart containerd. */
    readonly dropIns: boolean;
    /** The old settings, which the update compares with the inputs. Undefined if the settings need no update. */
    readonly settings: StoredNodeSettings | undefined;
    /** The new settings need a restart. This is an estimate until the update has compared the files on the host. */
    readonly settingsRestart: boolean;
    /** k0s must restart whatever the settings: for `restartTriggers`, to load the controllers' settings, or to resume either. */
    readonly restart: boolean;
    /** The Node's labels must be updated. */
    readonly labels: boolean;
    /** The Node's annotations must be updated. */
    readonly annotations: boolean;
    /** The Node's taints must be updated. */
    readonly taints: boolean;
}

/** How the program differs from the inputs of the node's last successful run. */
export interface InputChanges {
    readonly previous: NodeInputs;
    /** Names of the inputs that differ. */
    readonly changed: readonly string[];
    /** A change of the `restartTriggers` input requests a restart of k0s. */
    readonly requestsRestart: boolean;
    /** Default: "prepared", which plans all work that is due. */
    readonly work?: UpdateWork;
}

/**
 * What an attempt at an update does. Each attempt corrects drift and applies changed inputs.
 * - "repair": nothing else. An upgrade or a maintenance is left to a later attempt.
 * - "redirect": like "repair", but a controller's delete runs it. Pulumi stores no result, so it only acts in place.
 * - "ordinary": also ends an unfinished maintenance that the state does not record.
 * - "prepared": also runs the upgrade or maintenance for which upgrade/prepare.ts has checked the node and copied k0s.
 */
export type UpdateWork = "repair" | "redirect" | "ordinary" | "prepared";

const K0S_SETTINGS = ["installFlags", "taints", "k0sConfig", "environment"];

/**
 * Compares the inputs with the state and the host. Without `inputChanges`, the inputs count as unchanged. A manual edit
 * is left alone if undoing it would exceed `limit`.
 */
export function computeChanges(
    inputs: NodeInputs,
    host: HostFacts,
    inputChanges?: InputChanges,
    limit?: Impact,
): Changes {
    const keptFiles = listKeptDropIns(inputs, host, limit);
    const isWritten = (path: string): boolean => !keptFiles.includes(path);
    const { previous = inputs, changed = [], requestsRestart = false } = inputChanges ?? {};
    // The role "controller" runs no kubelet, and so has no Kubernetes Node.
    const hasNode = inputs.role !== "controller";
    const interrupted = ownershipMarkerOf(host)?.operation;
    // Only files that pulumi-mke wrote can drift. A node that was installed by other means and then adopted therefore
    // gets no files until the `files` input changes.
    const files =
        changed.includes("files") ||
        findDriftedFiles(ownershipMarkerOf(host), host.files, inputs.files).some(isWritten);
    const unapplied = inputChanges === undefined ? [] : findUnappliedSettings(host, inputs);
    // If the update only repairs drift, applying the program's settings is all that it can do for a failing process.
    const repairsProcess = changed.length === 0 && findFailingProcesses(host).length > 0;
    const stored = repairsProcess
        ? settingsWithVariables(previous)
        : inputChanges && previousSettingsIfChanged({ ...inputChanges, changed: [...changed, ...unapplied] });
    const settings = settingsToReplace(inputs, host, stored && withAppliedSettings(stored, host, inputs.owner), limit);
    return {
        previous,
        files,
        dropIns:
            files &&
            hasNode &&
            pathsWithChangedContent(host.files, inputs.files).filter(isWritten).some(isContainerdDropIn),
        settings,
        settingsRestart:
            settings !== undefined &&
            [settings, lastGoodSettingsOf(host, settings)].some((old) => requiresRestart(inputs, host, old)),
        restart: requestsRestart || isRestartOnlyOperation(interrupted),
        labels: hasNode && !isDeepStrictEqual(previous.labels, inputs.labels),
        annotations: hasNode && !isDeepStrictEqual(previous.annotations, inputs.annotations),
        taints: hasNode && (!isDeepStrictEqual(previous.taints, inputs.taints) || unapplied.includes("taints")),
    };
}

/** The edited containerd drop-ins, unless the update may restart containerd. */
export function listKeptDropIns({ role, files }: NodeInputs, host: HostFacts, limit: Impact | undefined): string[] {
    if (role === "controller" || permits(limit, "runtime")) return [];
    const writtenPaths = listWrittenPaths(ownershipMarkerOf(host));
    return pathsWithChangedContent(host.files, files).filter(
        (path) => isContainerdDropIn(path) && path in files && writtenPaths.includes(path),
    );
}

/** A plain restart is recorded as a reconfiguration that changes no settings. */
function isRestartOnlyOperation(record: OperationRecord | undefined): boolean {
    return isReconfiguration(record) && record?.settings?.length === 0;
}

/** True if the changed settings require a restart of k0s. Changed taints, for example, do not. */
function requiresRestart(inputs: NodeInputs, host: HostFacts, oldSettings: StoredNodeSettings): boolean {
    const args = host.units[nodeKindOf(inputs.role)]?.args.slice(1) ?? [];
    const desired = settingsOf(inputs);
    return (
        // An interrupted update has recorded that k0s must restart.
        ownershipMarkerOf(host)?.operation?.restart === true ||
        mergeUnitArgs(args, [oldSettings], desired).needsRestart ||
        // These are hashes. A changed environment needs no restart if the host already has that environment.
        (desired.environment !== oldSettings.environment && desired.environment !== host.environment) ||
        !isDeepStrictEqual(desired.k0sConfig, oldSettings.k0sConfig)
    );
}

/**
 * Returns the old settings for the update to compare with the inputs, or undefined if the settings need no update. An
 * update is needed in three cases:
 * - The program has changed a setting. Only then is `oldSettings` given.
 * - A flag or the environment of the k0s service was removed or edited on the host.
 * - An earlier change of settings was interrupted.
 *
 * The update applies only the differences between the old settings and the inputs. To repair drift, the result
 * therefore omits what the host has lost. For example, an administrator removes `--debug` from the service while
 * `installFlags` still lists it. The result omits `--debug`, so the update sees a new flag and adds it again.
 */
function settingsToReplace(
    inputs: NodeInputs,
    host: HostFacts,
    oldSettings: StoredNodeSettings | undefined,
    limit: Impact | undefined,
): StoredNodeSettings | undefined {
    const marker = ownershipMarkerOf(host);
    const args = host.units[nodeKindOf(inputs.role)]?.args;
    const isSettingsChange = isReconfiguration(marker?.operation) && !isRestartOnlyOperation(marker?.operation);
    const interrupted = isSettingsChange ? marker?.operation : undefined;
    if (interrupted === undefined && !permits(limit, "restart")) return oldSettings;
    // Both functions name the flags that the service has lost, but `findDriftedFlags` returns nothing while an
    // operation is unfinished. An interrupted change of settings must still restore such flags, so it uses
    // `missingFlags`.
    const absentFlags =
        interrupted === undefined
            ? findDriftedFlags(marker, args, inputs.installFlags)
            : missingFlags(marker, args, inputs.installFlags);
    const isEnvironmentDrifted = hasEnvironmentDrift(marker, host.environment, inputs.environment);
    const hasDrift = absentFlags.length > 0 || isEnvironmentDrifted;
    if (oldSettings === undefined && interrupted === undefined && !hasDrift) return undefined;
    // The flags that this update wants, and the flags that each interrupted update may have applied.
    const flagLists = [inputs, ...(interrupted?.settings ?? [])].map(({ installFlags }) => installFlags);
    const { environment, ...otherSettings } = withoutMissingFlags(
        oldSettings ?? settingsWithVariables(inputs),
        flagLists,
        absentFlags,
    );
    if (isEnvironmentDrifted) return otherSettings;
    return { ...otherSettings, ...omitUndefined({ environment }) };
}

/** The previous k0s settings, if the program has changed them. */
export function previousSettingsIfChanged({ previous, changed }: InputChanges): StoredNodeSettings | undefined {
    return changed.some((input) => K0S_SETTINGS.includes(input)) ? settingsWithVariables(previous) : undefined;
}

/** The settings to which a failed change returns: the stored ones, unless they harmed the cluster and were undone. */
export function lastGoodSettingsOf(host: HostFacts, stored: StoredNodeSettings): StoredNodeSettings {
    const { isReverted, settings: [revertedTo] = [] } = ownershipMarkerOf(host)?.operation ?? {};
    if (isReverted !== true || revertedTo === undefined) return stored;
    return {
        ...revertedTo,
        ...(revertedTo.environment === stored.environment && omitUndefined({ variables: stored.variables })),
    };
}

/** The marker's record of an unfinished join. */
export function joinRecordOf(host: HostFacts): OperationRecord | undefined {
    const record = ownershipMarkerOf(host)?.operation;
    return record?.kind === "add" ? record : undefined;
}

/** Adds the environment's variables, which a rollback needs. `settingsOf` includes only their hash. */
export function settingsWithVariables(inputs: NodeInputs): StoredNodeSettings {
    return { ...settingsOf(inputs), variables: inputs.environment };
}
