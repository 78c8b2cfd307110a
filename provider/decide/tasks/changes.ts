import { isDeepStrictEqual } from "node:util";
import { omitUndefined } from "../../basics/omit-undefined";
import { environmentHash } from "../../model/environment";
import type { HostFacts, StoredNodeSettings, NodeSettings, OperationRecord } from "../../model/host";
import { nodeKindOf, type NodeInputs } from "../../model/inputs";
import type { TurnKind } from "../../model/rollout-turn";
import { isContainerdDropIn } from "../../model/upgrade";
import { pathsWithChangedContent, findDriftedFiles } from "../host/file-drift";
import { findDriftedFlags, hasEnvironmentDrift, missingFlags, withoutMissingFlags } from "../host/flag-drift";
import { mergeUnitArgs } from "../host/unit-flags";
import { markerOf } from "../state/identity";

/** The configuration changes that an update must apply. Repairs of a broken node are planned separately (`Repair`). */
export interface Changes {
    /** The inputs of the last successful run. */
    readonly previous: NodeInputs;
    readonly files: boolean;
    /** A containerd drop-in is written or removed, for which k0s restarts containerd. */
    readonly dropIns: boolean;
    /** The previously applied k0s settings. Undefined if they need no change. */
    readonly settings: StoredNodeSettings | undefined;
    /** The new settings need a restart. This is an estimate until the update has compared the files on the host. */
    readonly settingsRestart: boolean;
    /** `restartTriggers` asks for a restart, whether or not the settings need one. */
    readonly restart: boolean;
    readonly labels: boolean;
    readonly taints: boolean;
}

/** How the program differs from the inputs of the node's last successful run. */
export interface InputChanges {
    readonly previous: NodeInputs;
    /** Names of the inputs that differ. */
    readonly changed: readonly string[];
    readonly requestsRestart: boolean;
    /** Work that this update leaves to a later one. */
    readonly postponed?: readonly TurnKind[];
}

const K0S_SETTINGS = ["installFlags", "taints", "k0sConfig", "environment"];

/** Compares the inputs with the state and the host. Without `edit`, the inputs count as unchanged. */
export function computeChanges(inputs: NodeInputs, host: HostFacts, edit?: InputChanges): Changes {
    const { previous = inputs, changed = [], requestsRestart = false } = edit ?? {};
    const hasNode = inputs.role !== "controller";
    // The marker, pulumi-mke's state file on the host, records any unfinished operation.
    const interrupted = markerOf(host)?.operation;
    // The `files` input is not written to an adopted node until that input changes.
    const files = changed.includes("files") || findDriftedFiles(markerOf(host), host.files, inputs.files).length > 0;
    const settings = settingsToReplace(inputs, host, edit && previousSettingsIfChanged(edit));
    return {
        previous,
        files,
        dropIns: files && hasNode && pathsWithChangedContent(host.files, inputs.files).some(isContainerdDropIn),
        settings,
        settingsRestart: settings !== undefined && requiresRestart(inputs, host, settings),
        restart: requestsRestart || isRestartOnlyOperation(interrupted),
        labels: hasNode && !isDeepStrictEqual(previous.labels, inputs.labels),
        taints: hasNode && !isDeepStrictEqual(previous.taints, inputs.taints),
    };
}

/** A plain restart is recorded as a "reinstall" that changes no settings. */
function isRestartOnlyOperation(record: OperationRecord | undefined): boolean {
    return record?.kind === "reinstall" && record.settings?.length === 0;
}

/** True if the changed settings require a restart of k0s. Changed taints, for example, do not. */
function requiresRestart(inputs: NodeInputs, host: HostFacts, settings: StoredNodeSettings): boolean {
    const args = host.units[nodeKindOf(inputs.role)]?.args.slice(1) ?? [];
    const desired = settingsOf(inputs);
    return (
        markerOf(host)?.operation?.restart === true ||
        mergeUnitArgs(args, [settings], desired).needsRestart ||
        (desired.environment !== settings.environment && desired.environment !== host.environment) ||
        !isDeepStrictEqual(desired.k0sConfig, settings.k0sConfig)
    );
}

/**
 * Returns the previously applied k0s settings if they need an update, and otherwise undefined. They do if the program
 * changed a k0s setting, a flag was removed from the service, or such a change was interrupted.
 */
function settingsToReplace(
    inputs: NodeInputs,
    host: HostFacts,
    oldSettings: StoredNodeSettings | undefined,
): StoredNodeSettings | undefined {
    const marker = markerOf(host);
    const args = host.units[nodeKindOf(inputs.role)]?.args;
    const interrupted =
        marker?.operation?.kind === "reinstall" && !isRestartOnlyOperation(marker.operation)
            ? marker.operation
            : undefined;
    // `findDriftedFlags` reports nothing while an operation is unfinished. After an interrupted change, use
    // `missingFlags`, because only the service's arguments show whether a flag still has to be written.
    const absentFlags = (interrupted === undefined ? findDriftedFlags : missingFlags)(
        marker,
        args,
        inputs.installFlags,
    );
    const lacksEnvironment = hasEnvironmentDrift(marker, host.environment, inputs.environment);
    if (oldSettings === undefined && interrupted === undefined && absentFlags.length === 0 && !lacksEnvironment)
        return undefined;
    const flagLists = [inputs, ...(interrupted?.settings ?? [])].map(({ installFlags }) => installFlags);
    const { environment, ...otherSettings } = withoutMissingFlags(
        oldSettings ?? settingsWithVariables(inputs),
        flagLists,
        absentFlags,
    );
    return { ...otherSettings, ...(!lacksEnvironment && omitUndefined({ environment })) };
}

/** The previous k0s settings, if the program has changed them. */
export function previousSettingsIfChanged({ previous, changed }: InputChanges): StoredNodeSettings | undefined {
    return changed.some((input) => K0S_SETTINGS.includes(input)) ? settingsWithVariables(previous) : undefined;
}

/** Adds the environment's variables, which a rollback needs. `settingsOf` includes only their hash. */
function settingsWithVariables(inputs: NodeInputs): StoredNodeSettings {
    return { ...settingsOf(inputs), variables: inputs.environment };
}

export function settingsOf({ installFlags, taints, k0sConfig, environment }: NodeInputs): NodeSettings {
    return { installFlags, taints, ...omitUndefined({ k0sConfig, environment: environmentHash(environment) }) };
}
