/**
 * The `drain` settings of a delete. Pulumi passes only the stored state to `delete`, but the user may have changed the
 * settings in the same edit, or between two attempts. A `programDrain` is the `drain` input as the current program
 * writes it, without defaults.
 */
import { omitUndefined } from "../basics/omit-undefined";
import { toStoredDrain } from "../model/options/stored-drain";
import type { DrainInputs, Protection, DrainRule } from "../model/inputs";
import { containsUnknown, isMissing, type RawObject } from "../model/raw-object";

const CURRENT_SETTINGS = [
    "enabled",
    "timeout",
    "onFailure",
    "deleteBlockedPodsAfter",
    "deleteLocalData",
    "protection",
    "rules",
];
/** The default is at least "standard". */
const BY_STRICTNESS: readonly (Protection | undefined)[] = ["none", "standard", undefined, "strict"];

/**
 * Overrides the stored settings with the program's. They come from the node's own resource if `isFromNodeResource` is
 * true. Otherwise the node was dropped from the `hosts` of a component, and they come from that component.
 *
 * An omitted setting keeps its stored value, but an omitted permission is revoked. The exception is `deleteLocalData:
 * true` for a dropped host, which may have been set for that host alone.
 */
export function mergeDrainSettings(
    stored: DrainInputs,
    programDrain: RawObject,
    isFromNodeResource: boolean,
): DrainInputs {
    const current = knownSettingsOf(programDrain);
    const { deleteLocalData, recreateClaims, protection, rules, ...otherSettings } = stored;
    const keepsLocalDataSetting = !isFromNodeResource && recreateClaims === undefined;
    return {
        ...otherSettings,
        ...(keepsLocalDataSetting && omitUndefined({ deleteLocalData })),
        ...(protection !== undefined && protection !== "none" && { protection }),
        ...(rules && { rules: rules.map(withoutPermissions) }),
        ...current,
    };
}

/** Keeps what loses nothing. For example, the revert of a replacement can then move its volumes back. */
function withoutPermissions({ pods, volumes, ...rule }: DrainRule): DrainRule {
    return { ...rule, ...((pods === "wait" || pods === "evict") && { pods }), ...(volumes === "move" && { volumes }) };
}

/**
 * For a node whose pool or resource is no longer in the program: the stricter of its stored protection and that of the
 * remaining nodes of its kind, and the longest timeout in the program.
 */
export function withRemainingSettings(
    stored: DrainInputs,
    programDrains: { readonly sameKind: readonly RawObject[]; readonly all: readonly RawObject[] },
): DrainInputs {
    const protections = [stored, ...programDrains.sameKind.map(knownSettingsOf)].map(({ protection }) => protection);
    const protection = BY_STRICTNESS.findLast((level) => protections.includes(level));
    const { protection: _, ...otherSettings } = stored;
    const timeouts = programDrains.all.map(knownSettingsOf).flatMap(({ timeout }) => timeout ?? []);
    return {
        ...otherSettings,
        ...omitUndefined({ protection }),
        timeout: Math.max(stored.timeout, ...new Set(timeouts)),
    };
}

/**
 * Omits the values that Pulumi does not know yet. An explicit `onFailure: "continue"` means `protection: "none"`. Only
 * the program shows that, because "continue" is also stored as the default.
 */
function knownSettingsOf(programDrain: RawObject): Partial<DrainInputs> {
    const entries = Object.entries(toStoredDrain(programDrain)).filter(
        ([name, value]) =>
            [...CURRENT_SETTINGS, "recreateClaims"].includes(name) && !isMissing(value) && !containsUnknown(value),
    );
    const waivesProtection = programDrain["onFailure"] === "continue" && isMissing(programDrain["protection"]);
    return { ...(waivesProtection && { protection: "none" }), ...Object.fromEntries(entries) };
}
