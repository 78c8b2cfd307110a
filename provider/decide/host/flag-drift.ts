import { isDeepStrictEqual } from "node:util";
import type { HostMarker, NodeSettings } from "../../model/host";
import type { NodeInputs } from "../../model/inputs";
import { flagNames, normalizeFlags, splitFlag, allFlagValues } from "../../model/flags";
import { KUBELET_EXTRA_ARGS } from "./unit-flags";

/**
 * The service's arguments that come from `installFlags`, as the service spells them, because `k0s install` rewrites
 * some values. They are recorded in the marker (pulumi-mke's state file on the host), so that a refresh can detect
 * their removal.
 */
export function managedServiceFlags(args: readonly string[], installFlags: readonly string[]): string[] {
    const wantedKubeletArgs = allFlagValues(installFlags, KUBELET_EXTRA_ARGS).flatMap((value) => value.split(" "));
    const names = flagNames(installFlags);
    return splitKubeletArgs(args).filter((arg) => {
        const { name, value } = splitFlag(arg);
        return names.includes(name) && (name !== KUBELET_EXTRA_ARGS || wantedKubeletArgs.includes(value));
    });
}

/** The names of managed flags that were manually removed or changed. Values are never returned. */
export function findDriftedFlags(
    marker: HostMarker | undefined,
    args: readonly string[] | undefined,
    installFlags: readonly string[],
): string[] {
    // An interrupted update is reported as separate drift, and is no evidence of a manual edit.
    return marker?.operation === undefined ? missingFlags(marker, args, installFlags) : [];
}

/** Like `findDriftedFlags`, but includes differences that an interrupted update may have caused. */
export function missingFlags(
    marker: HostMarker | undefined,
    args: readonly string[] | undefined,
    installFlags: readonly string[],
): string[] {
    if (marker?.flags === undefined || args === undefined) return [];
    const actualFlags = normalizeFlags(splitKubeletArgs(args));
    const wantedNames = flagNames(installFlags);
    const absentFlags = marker.flags.filter(
        (flag) => !normalizeFlags([flag]).every((normalized) => actualFlags.includes(normalized)),
    );
    return [...new Set(flagNames(absentFlags))].filter((name) => wantedNames.includes(name));
}

/**
 * True if the environment that pulumi-mke gave the service was removed or changed. Adoption does not apply
 * `environment`, so this is false for an adopted node until that input changes.
 */
export function hasEnvironmentDrift(
    marker: HostMarker | undefined,
    actual: string | undefined,
    desired: NodeInputs["environment"],
): boolean {
    const recorded = marker?.environment;
    return recorded !== undefined && recorded !== actual && Object.keys(desired).length > 0;
}

/**
 * Removes the flags that the service lacks (`missingNames`) from the previous settings, so that the update sees them as
 * new and adds them again. A flag whose value the inputs also change is kept, because it is rewritten anyway and its
 * old value determines which list entries to remove. `desiredFlagLists` holds the current `installFlags` and those of
 * any interrupted update.
 */
export function withoutMissingFlags<S extends NodeSettings>(
    previousSettings: S,
    desiredFlagLists: readonly (readonly string[])[],
    missingNames: readonly string[],
): S {
    const { installFlags } = previousSettings;
    const namesToDrop = missingNames.filter((name) =>
        desiredFlagLists.every((flags) =>
            isDeepStrictEqual(allFlagValues(installFlags, name), allFlagValues(flags, name)),
        ),
    );
    return {
        ...previousSettings,
        installFlags: installFlags.filter((flag) => !namesToDrop.includes(splitFlag(flag).name)),
    };
}

/**
 * Splits `--kubelet-extra-args` into one flag per entry, because only some of its entries may come from `installFlags`.
 */
function splitKubeletArgs(args: readonly string[]): string[] {
    return args.flatMap((arg) => {
        const { name, value } = splitFlag(arg);
        return name === KUBELET_EXTRA_ARGS ? value.split(" ").map((part) => `${name}=${part}`) : [arg];
    });
}
