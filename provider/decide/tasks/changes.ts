import { isDeepStrictEqual } from "node:util";
import { defined } from "../../basics/defined";
import { environmentHash } from "../../model/environment";
import type { HostFacts, KnownSettings, NodeSettings, OperationRecord } from "../../model/host";
import { kindOf, type NodeInputs } from "../../model/inputs";
import type { WorkKind } from "../../model/turn";
import { isContainerdDropIn } from "../../model/upgrade";
import { changedContents, differingFiles } from "../host/file-drift";
import { lostFlags, missesEnvironment, missingFlags, withoutMissing } from "../host/flag-drift";
import { unitAfter } from "../host/unit-flags";
import { markerOf } from "../state/identity";

/** The configuration changes that an update must apply. Repairs of a broken node are planned separately (`Repair`). */
export interface Changes {
    /** The inputs of the last successful run. */
    readonly previous: NodeInputs;
    readonly files: boolean;
    /** A containerd drop-in is written or removed, for which k0s restarts containerd. */
    readonly dropIns: boolean;
    /** The previously applied k0s settings. Undefined if they need no change. */
    readonly settings: KnownSettings | undefined;
    /** The new settings need a restart. This is an estimate until the update has compared the files on the host. */
    readonly settingsRestart: boolean;
    /** `restartTriggers` asks for a restart, whether or not the settings need one. */
    readonly restart: boolean;
    readonly labels: boolean;
    readonly taints: boolean;
}

/** How the program differs from the inputs of the node's last successful run. */
export interface Edit {
    readonly previous: NodeInputs;
    /** Names of the inputs that differ. */
    readonly changed: readonly string[];
    readonly requestsRestart: boolean;
    /** Work that this update leaves to a later one. */
    readonly postponed?: readonly WorkKind[];
}

const K0S_SETTINGS = ["installFlags", "taints", "k0sConfig", "environment"];

/** Compares the inputs with the state and the host. Without `edit`, the inputs count as unchanged. */
export function changesOf(inputs: NodeInputs, host: HostFacts, edit?: Edit): Changes {
    const { previous = inputs, changed = [], requestsRestart = false } = edit ?? {};
    const hasNode = inputs.role !== "controller";
    const interrupted = markerOf(host)?.operation;
    // The `files` input is not written to an adopted node until that input changes.
    const files = changed.includes("files") || differingFiles(markerOf(host), host.files, inputs.files).length > 0;
    const settings = settingsToReplace(inputs, host, edit && settingsBefore(edit));
    return {
        previous,
        files,
        dropIns: files && hasNode && changedContents(host.files, inputs.files).some(isContainerdDropIn),
        settings,
        settingsRestart: settings !== undefined && requiresRestart(inputs, host, settings),
        restart: requestsRestart || isPlainRestart(interrupted),
        labels: hasNode && !isDeepStrictEqual(previous.labels, inputs.labels),
        taints: hasNode && !isDeepStrictEqual(previous.taints, inputs.taints),
    };
}

function isPlainRestart(record: OperationRecord | undefined): boolean {
    return record?.kind === "reinstall" && record.settings?.length === 0;
}

/** True if the changed settings require a restart of k0s. Changed taints, for example, do not. */
function requiresRestart(inputs: NodeInputs, host: HostFacts, settings: KnownSettings): boolean {
    const args = host.units[kindOf(inputs.role)]?.args.slice(1) ?? [];
    const wanted = settingsOf(inputs);
    return (
        markerOf(host)?.operation?.restart === true ||
        unitAfter(args, [settings], wanted).needsRestart ||
        (wanted.environment !== settings.environment && wanted.environment !== host.environment) ||
        !isDeepStrictEqual(wanted.k0sConfig, settings.k0sConfig)
    );
}

/**
 * Returns the settings to replace if the program changed a k0s setting, a flag was removed from the service, or such a
 * change was interrupted.
 */
function settingsToReplace(
    inputs: NodeInputs,
    host: HostFacts,
    before: KnownSettings | undefined,
): KnownSettings | undefined {
    const marker = markerOf(host);
    const args = host.units[kindOf(inputs.role)]?.args;
    const interrupted =
        marker?.operation?.kind === "reinstall" && !isPlainRestart(marker.operation) ? marker.operation : undefined;
    // `lostFlags` reports nothing while an operation is unfinished. After an interrupted change, use `missingFlags`,
    // because only the service's arguments show whether a flag still has to be written.
    const missing = (interrupted === undefined ? lostFlags : missingFlags)(marker, args, inputs.installFlags);
    const lacksEnvironment = missesEnvironment(marker, host.environment, inputs.environment);
    if (before === undefined && interrupted === undefined && missing.length === 0 && !lacksEnvironment)
        return undefined;
    const given = [inputs, ...(interrupted?.settings ?? [])].map(({ installFlags }) => installFlags);
    const { environment, ...others } = withoutMissing(before ?? knownSettings(inputs), given, missing);
    return { ...others, ...(!lacksEnvironment && defined({ environment })) };
}

/** The previous k0s settings, if the program has changed them. */
export function settingsBefore({ previous, changed }: Edit): KnownSettings | undefined {
    return changed.some((input) => K0S_SETTINGS.includes(input)) ? knownSettings(previous) : undefined;
}

function knownSettings(inputs: NodeInputs): KnownSettings {
    return { ...settingsOf(inputs), variables: inputs.environment };
}

export function settingsOf({ installFlags, taints, k0sConfig, environment }: NodeInputs): NodeSettings {
    return { installFlags, taints, ...defined({ k0sConfig, environment: environmentHash(environment) }) };
}
