/**
 * The `installFlags` of a node's entry in MkeConfig. k0sctl, on which `mkectl apply` is built, reinstalls and restarts a
 * k0s service whose flags differ from them, so they include `--labels` and `--taints`.
 */
import { allFlagValues, areFlagsEquivalent, kubeletLabels } from "../../model/machine/flags";
import type { NodeInputs } from "../../model/inputs";
import { mergeUnitArgs, type UnitSettings } from "../host/unit-flags";

export type KubeletInputs = Pick<NodeInputs, "labels" | "taints" | "startupTaints">;

/**
 * Appends `--labels` and `--taints`, unless `flags` has them. `serviceArgs`, of a node that is installed already, limits
 * them to what its service has: listing more would make mkectl restart it.
 */
export function withKubeletFlags(
    flags: readonly string[],
    { labels, taints, startupTaints = [] }: KubeletInputs,
    serviceArgs: readonly string[] | undefined,
): readonly string[] {
    const flagIfMissing = (name: string, declared: readonly string[]): string[] => {
        const installed = serviceArgs && allFlagValues(serviceArgs, name).flatMap((value) => value.split(","));
        const entries = (installed ?? declared).filter((entry) => declared.includes(entry));
        return entries.length === 0 || allFlagValues(flags, name).length > 0 ? [] : [`${name}=${entries.join(",")}`];
    };
    return [
        ...flags,
        ...flagIfMissing("--labels", kubeletLabels(labels)),
        ...flagIfMissing("--taints", [...taints, ...startupTaints]),
    ];
}

/** The entries of `--labels`, each `key=value`. */
export function labelsIn(args: readonly string[]): string[] {
    return allFlagValues(args, "--labels").flatMap((value) => value.split(","));
}

/**
 * Undoes what a reverted edit of `labels` has left in an entry. `managedKeys` are those that pulumi-mke last set on the
 * Node. A label that the service has always stays.
 */
export function withoutRevertedLabels(
    flags: readonly string[],
    { labels }: KubeletInputs,
    serviceArgs: readonly string[],
    managedKeys: readonly string[],
): readonly string[] {
    const [declared, installed] = [kubeletLabels(labels), labelsIn(serviceArgs)];
    const keyOf = (label: string): string => label.replace(/=.*/, "");
    const stale = labelsIn(flags).filter(
        (label) => managedKeys.includes(keyOf(label)) && !declared.includes(label) && !installed.includes(label),
    );
    const restored = declared.filter((label) => installed.includes(label) || stale.map(keyOf).includes(keyOf(label)));
    const settingsOf = (entries: readonly string[]) => ({ installFlags: [], taints: [], labels: entries });
    return mergeUnitArgs(flags, [settingsOf(stale)], settingsOf(restored)).args;
}

/**
 * Applies an edit of the inputs to an entry's flags, as to those of the service. `before` has several settings after an
 * interrupted update. An entry that has exactly one of their `installFlags` gets the new ones as they are spelled.
 * Otherwise someone else has edited the entry, and what they added is kept.
 */
export function mergeEntryFlags(
    flags: readonly string[],
    before: readonly UnitSettings[],
    after: UnitSettings,
): readonly string[] {
    const isUnedited = [...before, after].some(({ installFlags }) => areFlagsEquivalent(flags, installFlags));
    if (!isUnedited) return mergeUnitArgs(flags, before, after).args;
    const { installFlags } = after;
    return mergeUnitArgs(
        installFlags,
        before.map((settings) => ({ ...settings, installFlags })),
        after,
    ).args;
}

export function changesEntryFlags(before: readonly UnitSettings[], after: UnitSettings): boolean {
    const flagsOf = (settings: UnitSettings): readonly string[] =>
        mergeUnitArgs([], [{ installFlags: [], taints: [] }], settings).args;
    return before.some((settings) => !areFlagsEquivalent(flagsOf(settings), flagsOf(after)));
}
