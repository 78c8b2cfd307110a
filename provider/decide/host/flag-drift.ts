import { isDeepStrictEqual } from "node:util";
import type { HostMarker, NodeSettings } from "../../model/host";
import type { NodeInputs } from "../../model/inputs";
import { namesIn, normalFlags, splitFlag, valuesOf } from "../../model/flags";
import { KUBELET_EXTRA_ARGS } from "./unit-flags";

/**
 * The service's arguments that come from `installFlags`, as the service spells them, because `k0s install` rewrites
 * some values. They are recorded in the marker (pulumi-mke's state file on the host), so that a refresh can detect
 * their removal.
 */
export function givenFlags(args: readonly string[], installFlags: readonly string[]): string[] {
    const wantedKubeletArgs = valuesOf(installFlags, KUBELET_EXTRA_ARGS).flatMap((value) => value.split(" "));
    const names = namesIn(installFlags);
    return splitKubeletArgs(args).filter((arg) => {
        const { name, value } = splitFlag(arg);
        return names.includes(name) && (name !== KUBELET_EXTRA_ARGS || wantedKubeletArgs.includes(value));
    });
}

/** The names of managed flags that were manually removed or changed. Values are never returned. */
export function lostFlags(
    marker: HostMarker | undefined,
    args: readonly string[] | undefined,
    installFlags: readonly string[],
): string[] {
    // An interrupted update is reported as separate drift, and is no evidence of a manual edit.
    return marker?.operation === undefined ? missingFlags(marker, args, installFlags) : [];
}

/** Like `lostFlags`, but includes differences that an interrupted update may have caused. */
export function missingFlags(
    marker: HostMarker | undefined,
    args: readonly string[] | undefined,
    installFlags: readonly string[],
): string[] {
    if (marker?.flags === undefined || args === undefined) return [];
    const found = normalFlags(splitKubeletArgs(args));
    const wantedNames = namesIn(installFlags);
    const lost = marker.flags.filter((flag) => !normalFlags([flag]).every((one) => found.includes(one)));
    return [...new Set(namesIn(lost))].filter((name) => wantedNames.includes(name));
}

/**
 * True if the environment that pulumi-mke gave the service was removed or changed. Adoption does not apply
 * `environment`, so this is false for an adopted node until that input changes.
 */
export function missesEnvironment(
    marker: HostMarker | undefined,
    found: string | undefined,
    wanted: NodeInputs["environment"],
): boolean {
    const given = marker?.environment;
    return given !== undefined && given !== found && Object.keys(wanted).length > 0;
}

/**
 * Takes the flags that are `missing` from the service out of the previous settings, so that the update sees them as new
 * and adds them again. A flag whose value the inputs also change is kept, because it is rewritten anyway and its old
 * value determines which list entries to remove. `given` holds the current `installFlags` and those of any interrupted
 * update.
 */
export function withoutMissing<S extends NodeSettings>(
    before: S,
    given: readonly (readonly string[])[],
    missing: readonly string[],
): S {
    const { installFlags } = before;
    const namesToDrop = missing.filter((name) =>
        given.every((flags) => isDeepStrictEqual(valuesOf(installFlags, name), valuesOf(flags, name))),
    );
    return { ...before, installFlags: installFlags.filter((flag) => !namesToDrop.includes(splitFlag(flag).name)) };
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
