/**
 * Detects manual edits to the flags and environment of the k0s service.
 *
 * The service's arguments (`args`) cannot be compared directly with the `installFlags` input, because `k0s install`
 * rewrites some values. The rewritten flags are therefore saved in the marker. A refresh compares the service with the
 * marker.
 */
import { isDeepStrictEqual } from "node:util";
import type { HostMarker, NodeSettings } from "../../model/host";
import type { NodeInputs } from "../../model/inputs";
import { flagNames, normalizeFlags, splitFlag, allFlagValues, KUBELET_EXTRA_ARGS } from "../../model/machine/flags";

/** The flags to save in the marker: those arguments of the service that come from `installFlags`. */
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
    // `marker.operation` records an unfinished operation, which may itself have changed the flags. That interruption is
    // reported as separate drift.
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
 * True if the environment file that pulumi-mke gave the service was removed or changed. Compares SHA-256 checksums.
 *
 * If pulumi-mke adopted an existing k0s node, it writes no such file until the `environment` input changes. The result
 * is false until then.
 */
export function hasEnvironmentDrift(
    marker: HostMarker | undefined,
    actualSha256: string | undefined,
    desired: NodeInputs["environment"],
): boolean {
    const recordedSha256 = marker?.environment;
    return recordedSha256 !== undefined && recordedSha256 !== actualSha256 && Object.keys(desired).length > 0;
}

/**
 * Makes an update restore the flags that the service lacks (`missingNames`). An update applies only the differences
 * from `previousSettings`. Removing a flag from those settings makes the flag look new, so the update adds it again.
 *
 * A flag stays in the settings if its desired value has changed too, because the update rewrites that flag anyway. For
 * a list-valued flag, the update also needs the old value to know which entries to remove.
 *
 * `desiredFlagLists` holds the current `installFlags` and those of any interrupted update.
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
