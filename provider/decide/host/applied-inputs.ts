/**
 * A run can be killed after an operation has finished on the host, and before Pulumi saves the state. Only the host's
 * marker (`applied`) then shows which inputs the node has.
 */
import { isDeepStrictEqual } from "node:util";
import { omitUndefined } from "../../basics/omit-undefined";
import { deepPrintable } from "../../basics/text";
import type { Drift } from "../../model/drift";
import { environmentHash } from "../../model/options/environment";
import { areFlagsEquivalent } from "../../model/machine/flags";
import type { AppliedInputs, HostFacts, NodeSettings, StoredNodeSettings } from "../../model/host";
import type { NodeInputs } from "../../model/inputs";
import { hasNewRestartTriggers } from "../../model/rollout/restart-triggers";
import { ownershipMarkerOf } from "../identity/identity";
import { findDriftedFiles } from "./file-drift";

type ComparedInputs = Pick<NodeInputs, "owner" | "installFlags" | "taints" | "environment" | "k0sConfig">;

/** Ignores the inputs of an unfinished operation, whose retry must start from the settings before that operation. */
function findAppliedInputs(host: HostFacts, owner: string): AppliedInputs | undefined {
    const marker = ownershipMarkerOf(host);
    if (marker?.applied === undefined || marker.owner !== owner) return undefined;
    const { applied, operation } = marker;
    const isUnfinished = (operation?.settings ?? []).some((attempt) => differingNames(applied, attempt).length === 0);
    return isUnfinished ? undefined : applied;
}

export function differingNames(applied: NodeSettings, settings: NodeSettings): string[] {
    const { installFlags, taints, environment } = settings;
    return [
        // The probe has replaced the control characters in the marker.
        ...(isDeepStrictEqual(applied.k0sConfig ?? {}, deepPrintable(settings.k0sConfig ?? {})) ? [] : ["k0sConfig"]),
        ...(areFlagsEquivalent(applied.installFlags, installFlags) ? [] : ["installFlags"]),
        ...(isDeepStrictEqual(applied.taints.toSorted(), taints.toSorted()) ? [] : ["taints"]),
        ...(applied.environment === environment ? [] : ["environment"]),
    ];
}

/** The names of the settings that were last applied to the host with other values. */
export function findUnappliedSettings(host: HostFacts, inputs: ComparedInputs): string[] {
    const applied = findAppliedInputs(host, inputs.owner);
    return applied === undefined ? [] : differingNames(applied, settingsOf(inputs));
}

export function unappliedInputDrift(name: string): Drift {
    return { kind: "unapplied-input", subject: name };
}

/** Corrects the state's settings with those that were last applied to the host. */
export function withAppliedSettings(stored: StoredNodeSettings, host: HostFacts, owner: string): StoredNodeSettings {
    const applied = findAppliedInputs(host, owner);
    if (applied === undefined) return stored;
    const { installFlags, taints, environment } = applied;
    const { environment: _, ...otherSettings } = stored;
    return { ...otherSettings, installFlags, taints, ...omitUndefined({ environment }) };
}

/** What the program has changed since a create whose result is not in the state. */
export interface UnappliedInputs {
    readonly names: readonly string[];
    /** The new keys of `files`. */
    readonly addedPaths: readonly string[];
}

export function findUnappliedInputs(host: HostFacts, inputs: NodeInputs): UnappliedInputs | undefined {
    const applied = findAppliedInputs(host, inputs.owner);
    if (applied === undefined) return undefined;
    const marker = ownershipMarkerOf(host);
    const knownPaths = [...applied.paths, ...Object.keys(marker?.files ?? {})];
    const addedPaths = Object.keys(inputs.files).filter((path) => !knownPaths.includes(path));
    const names = [
        ...findUnappliedSettings(host, inputs),
        ...(addedPaths.length + findDriftedFiles(marker, host.files, inputs.files).length > 0 ? ["files"] : []),
        ...(hasNewRestartTriggers(inputs, applied.restartTriggers) ? ["restartTriggers"] : []),
    ];
    return names.length === 0 ? undefined : { names, addedPaths };
}

export function settingsOf({ installFlags, taints, k0sConfig, environment }: ComparedInputs): NodeSettings {
    return { installFlags, taints, ...omitUndefined({ k0sConfig, environment: environmentHash(environment) }) };
}
