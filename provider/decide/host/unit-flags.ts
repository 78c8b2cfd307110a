import { isDeepStrictEqual } from "node:util";
import type { NodeSettings } from "../../model/host";
import { namesIn, splitFlag, valuesOf } from "../../model/flags";

/** The settings that appear in the k0s service's command line. */
export type UnitSettings = Pick<NodeSettings, "installFlags" | "taints">;

/** The service's new command line. */
export interface UnitChange {
    readonly args: readonly string[];
    /** False if only taints changed, which the kubelet reads only when it registers a new Node. */
    readonly needsRestart: boolean;
    /** Flags that were removed from the inputs but stay, because the unit has a value that pulumi-mke did not set. */
    readonly kept: readonly string[];
}

const TAINTS = "--taints";
export const KUBELET_EXTRA_ARGS = "--kubelet-extra-args";
/** `k0s install` merges each of these lists into one flag, so ownership is tracked per entry. */
const SEPARATORS: Readonly<Record<string, string>> = { [TAINTS]: ",", [KUBELET_EXTRA_ARGS]: " " };
/** `k0s install` turns these flags into environment settings of the unit, not arguments. */
const ENVIRONMENT = ["--env", "-e"];

/**
 * Applies a change of the inputs to the service's arguments, and keeps everything else: external edits, the token file,
 * the directories and the cluster's flags. `args` is argv without the binary. `before` holds the previous settings; it
 * has several entries if an update was interrupted. A changed flag overrides any existing value. A flag that was
 * dropped from the inputs is removed only if the service still has the value that the inputs set.
 */
export function unitAfter(args: readonly string[], before: readonly UnitSettings[], after: UnitSettings): UnitChange {
    const earlier = before.map(flagsOf);
    const wanted = flagsOf(after);
    const names = [...new Set([...earlier.flatMap(namesIn), ...namesIn(wanted)])];
    const kept: string[] = [];
    let result = args;
    for (const name of names) {
        const separator = SEPARATORS[name];
        const oldValues = earlier.map((flags) => valuesOf(flags, name));
        const newValues = valuesOf(wanted, name);
        if (oldValues.every((old) => isDeepStrictEqual(old, newValues))) continue;
        if (separator !== undefined) {
            result = withParts(result, name, separator, oldValues.flat(), newValues);
        } else if (newValues.length > 0) {
            result = withValues(result, name, newValues);
        } else if (oldValues.some((old) => isSame(valuesOf(result, name), old))) {
            result = result.filter((arg) => splitFlag(arg).name !== name);
        } else if (valuesOf(result, name).length > 0) kept.push(name);
    }
    const changed = changedNames(args, result);
    return {
        args: isDeepStrictEqual(result, args) ? args : result,
        needsRestart: changed.some((name) => name !== TAINTS),
        kept,
    };
}

/** The changed flags that cannot be applied to an installed service. */
export function unchangeableFlags(before: readonly UnitSettings[], after: UnitSettings): string[] {
    const hasChanged = (name: string): boolean =>
        before.some(({ installFlags }) => !isSame(valuesOf(installFlags, name), valuesOf(after.installFlags, name)));
    return ENVIRONMENT.filter(hasChanged);
}

function flagsOf({ installFlags, taints }: UnitSettings): string[] {
    return [...installFlags, ...(taints.length === 0 ? [] : [`${TAINTS}=${taints.join(",")}`])];
}

/** `k0s install` joins the values of a repeated flag with commas. */
function isSame(inUnit: readonly string[], given: readonly string[]): boolean {
    return inUnit.join(",") === given.join(",") && inUnit.length > 0 === given.length > 0;
}

/** Replaces the flag at its first position, or appends it. An equivalent existing value keeps its spelling. */
function withValues(args: readonly string[], name: string, values: readonly string[]): readonly string[] {
    if (isSame(valuesOf(args, name), values)) return args;
    const flags = values.map((value) => `${name}=${value}`);
    const at = args.findIndex((arg) => splitFlag(arg).name === name);
    const rest = args.filter((arg) => splitFlag(arg).name !== name);
    return at < 0 ? [...rest, ...flags] : [...rest.slice(0, at), ...flags, ...rest.slice(at)];
}

function withParts(
    args: readonly string[],
    name: string,
    separator: string,
    oldValues: readonly string[],
    newValues: readonly string[],
): readonly string[] {
    const parts = (values: readonly string[]): string[] =>
        values.flatMap((value) => value.split(separator)).filter((part) => part !== "");
    const [ours, wanted, found] = [parts(oldValues), parts(newValues), parts(valuesOf(args, name))];
    const stay = found.filter((part) => !ours.includes(part) || wanted.includes(part));
    const result = [...stay, ...wanted.filter((part) => !stay.includes(part))];
    if (isDeepStrictEqual(result, found)) return args;
    if (result.length === 0) return args.filter((arg) => splitFlag(arg).name !== name);
    return withValues(args, name, [result.join(separator)]);
}

function changedNames(before: readonly string[], after: readonly string[]): string[] {
    const names = [...new Set([...namesIn(before), ...namesIn(after)])];
    return names.filter((name) => !isDeepStrictEqual(valuesOf(before, name), valuesOf(after, name)));
}
