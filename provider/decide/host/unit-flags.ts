/** Edits the command line of an installed k0s service (the "unit") when `installFlags` or `taints` changes. */
import { isDeepStrictEqual } from "node:util";
import type { NodeSettings } from "../../model/host";
import { flagNames, splitFlag, allFlagValues, KUBELET_EXTRA_ARGS, changedFlagNames } from "../../model/machine/flags";

/** The settings that appear in the k0s service's command line. */
export type UnitSettings = Pick<NodeSettings, "installFlags" | "taints" | "labels">;

/** The service's new command line. */
export interface UnitChange {
    readonly args: readonly string[];
    /** False if only taints or labels changed, which the kubelet reads only when it registers a new Node. */
    readonly needsRestart: boolean;
    /** Flags that were removed from the inputs but stay, because the unit has a value that pulumi-mke did not set. */
    readonly retainedFlags: readonly string[];
}

const TAINTS_FLAG = "--taints";
const LABELS_FLAG = "--labels";
/** The kubelet reads these flags only when it registers a new Node, so they change without a restart. */
export const REGISTRATION_FLAGS = [TAINTS_FLAG, LABELS_FLAG];
/** `k0s install` merges each of these lists into one flag, so only some of its entries may come from the inputs. */
const LIST_FLAG_SEPARATORS: Readonly<Record<string, string>> = {
    [TAINTS_FLAG]: ",",
    [LABELS_FLAG]: ",",
    [KUBELET_EXTRA_ARGS]: " ",
};
/** `k0s install` turns these flags into environment settings of the unit, not arguments. */
export const ENVIRONMENT_FLAGS = ["--env", "-e"];

/**
 * Applies a change of the inputs to the service's arguments, and keeps everything else: external edits, the token file,
 * the directories and the cluster's flags. `args` is argv without the binary. `before` holds the previous settings; it
 * has several entries if an update was interrupted. A changed flag overrides any existing value. A flag that was
 * dropped from the inputs is removed only if the service still has the value that the inputs set.
 */
export function mergeUnitArgs(
    args: readonly string[],
    before: readonly UnitSettings[],
    after: UnitSettings,
): UnitChange {
    const previousFlagLists = before.map(flagsOf);
    const desiredFlags = flagsOf(after);
    const names = [...new Set([...previousFlagLists.flatMap(flagNames), ...flagNames(desiredFlags)])];
    const retainedFlags: string[] = [];
    let result = args;
    for (const name of names) {
        const separator = LIST_FLAG_SEPARATORS[name];
        const oldValues = previousFlagLists.map((flags) => allFlagValues(flags, name));
        const newValues = allFlagValues(desiredFlags, name);
        if (oldValues.every((old) => isDeepStrictEqual(old, newValues))) continue;
        if (separator !== undefined) {
            result = mergeListFlag(result, name, separator, oldValues.flat(), newValues);
        } else if (newValues.length > 0) {
            result = setFlagValues(result, name, newValues);
        } else if (oldValues.some((old) => haveSameValues(allFlagValues(result, name), old))) {
            result = withoutFlag(result, name);
        } else if (allFlagValues(result, name).length > 0) {
            retainedFlags.push(name);
        }
    }
    const changed = changedFlagNames(args, result);
    return {
        args: isDeepStrictEqual(result, args) ? args : result,
        needsRestart: changed.some((name) => !REGISTRATION_FLAGS.includes(name)),
        retainedFlags,
    };
}

/** The changed flags that cannot be applied to an installed service. */
export function unchangeableFlags(before: readonly UnitSettings[], after: UnitSettings): string[] {
    const hasChanged = (name: string): boolean =>
        before.some(
            ({ installFlags }) =>
                !haveSameValues(allFlagValues(installFlags, name), allFlagValues(after.installFlags, name)),
        );
    return ENVIRONMENT_FLAGS.filter(hasChanged);
}

function flagsOf({ installFlags, taints, labels = [] }: UnitSettings): string[] {
    const listFlag = (name: string, entries: readonly string[]): string[] =>
        entries.length === 0 ? [] : [`${name}=${entries.join(",")}`];
    return [...installFlags, ...listFlag(TAINTS_FLAG, taints), ...listFlag(LABELS_FLAG, labels)];
}

/** `k0s install` joins the values of a repeated flag with commas. */
function haveSameValues(unitValues: readonly string[], inputValues: readonly string[]): boolean {
    const isInUnit = unitValues.length > 0;
    const isInInputs = inputValues.length > 0;
    return unitValues.join(",") === inputValues.join(",") && isInUnit === isInInputs;
}

function withoutFlag(args: readonly string[], name: string): string[] {
    return args.filter((arg) => splitFlag(arg).name !== name);
}

/** Replaces the flag at its first position, or appends it. An equivalent existing value keeps its spelling. */
function setFlagValues(args: readonly string[], name: string, values: readonly string[]): readonly string[] {
    if (haveSameValues(allFlagValues(args, name), values)) return args;
    const flags = values.map((value) => `${name}=${value}`);
    const index = args.findIndex((arg) => splitFlag(arg).name === name);
    const rest = withoutFlag(args, name);
    return index < 0 ? [...rest, ...flags] : [...rest.slice(0, index), ...flags, ...rest.slice(index)];
}

/**
 * Replaces only those entries of a list flag that came from the inputs. For example, if the inputs change from `a` to
 * `b`, the service's `--taints=a,x` becomes `--taints=x,b`.
 */
function mergeListFlag(
    args: readonly string[],
    name: string,
    separator: string,
    oldValues: readonly string[],
    newValues: readonly string[],
): readonly string[] {
    const splitEntries = (values: readonly string[]): string[] =>
        values.flatMap((value) => value.split(separator)).filter((entry) => entry !== "");
    const managedEntries = splitEntries(oldValues);
    const desiredEntries = splitEntries(newValues);
    const currentEntries = splitEntries(allFlagValues(args, name));
    const retainedEntries = currentEntries.filter(
        (entry) => !managedEntries.includes(entry) || desiredEntries.includes(entry),
    );
    const result = [...retainedEntries, ...desiredEntries.filter((entry) => !retainedEntries.includes(entry))];
    if (isDeepStrictEqual(result, currentEntries)) return args;
    if (result.length === 0) return withoutFlag(args, name);
    return setFlagValues(args, name, [result.join(separator)]);
}
