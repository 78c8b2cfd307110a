/**
 * One edit can raise k0s's version and change its settings. The new version may reject what the edit removes, and the
 * old version what it adds or changes. The "common" settings are the old ones without the removed ones, so both versions
 * can start with them (safety.md 26). For example, the feature gates A and B, edited to B and C, have B in common.
 */
import { isDeepStrictEqual } from "node:util";
import { omitUndefined } from "../../basics/omit-undefined";
import type { NodeSettings, StoredNodeSettings } from "../../model/host";
import type { NodeInputs } from "../../model/inputs";
import { environmentHash } from "../../model/options/environment";
import { type RawObject, isObject, isStringArray, objectOrEmpty } from "../../model/raw-object";
import { compareSettingValues } from "../../model/settings/changes";
import { formatPath, listFields, readField, withField } from "../../model/settings/config-fields";
import { parseRawArgs, replaceRawArgValue } from "../../model/settings/raw-args";
import { isBelowAny } from "../../model/settings/table";

/** Settings whose value is a comma-separated list of names that a release may remove. */
const NAME_LIST = /(feature[-_]gates|runtime-config|admission-plugins|controllers|disable-components|GODEBUG)$/i;

/** The fields that k0s passes on to the components of Kubernetes and to etcd, which exit on a name that they do not know. */
const COMPONENT_FIELDS = [
    "spec.featureGates",
    "spec.workerProfiles",
    ...["api", "controllerManager", "scheduler", "storage.etcd", "network.kubeProxy"].flatMap((component) => [
        `spec.${component}.extraArgs`,
        `spec.${component}.rawArgs`,
    ]),
];

/** `attempts` are the settings that were tried since `old`. Of their variables, only the latest are known. */
export function commonSettings(
    old: StoredNodeSettings,
    attempts: readonly NodeSettings[],
    { environment: latestVariables }: Pick<NodeInputs, "environment">,
): StoredNodeSettings {
    const { environment: _, k0sConfig: __, ...others } = old;
    const variables = old.variables && (withoutRemovedKeys(old.variables, latestVariables) as Record<string, string>);
    const environment = variables ? environmentHash(variables) : old.environment;
    let { installFlags, k0sConfig } = old;
    for (const attempt of attempts) {
        installFlags = withoutRemovedArguments(installFlags, attempt.installFlags);
        const common = withoutRemovedKeys(k0sConfig ?? {}, attempt.k0sConfig ?? {});
        // An edit that moves a fixed setting, such as from `rawArgs` to `extraArgs`, has not removed it.
        const dropsFixed = compareSettingValues({ k0sConfig }, { k0sConfig: common }).some(
            ({ effect }) => effect === "fixed",
        );
        if (dropsFixed) k0sConfig = attempt.k0sConfig;
        else if (k0sConfig !== undefined || Object.keys(common).length > 0) k0sConfig = common;
    }
    return { ...others, installFlags, ...omitUndefined({ k0sConfig, environment, variables }) };
}

/** The `current` ClusterConfig object, without the components' settings that `desired` removes. */
export function commonClusterConfig(current: RawObject, desired: RawObject): RawObject {
    const common = withoutRemovedKeys(current, desired);
    return COMPONENT_FIELDS.map((name) => name.split(".")).reduce(
        (object, path) => withField(object, path, readField(common, path)),
        current,
    );
}

export function isComponentSetting(name: string): boolean {
    return isBelowAny(name, COMPONENT_FIELDS);
}

/** The components' settings that the program has dropped from `old`, but that the edited k0s.yaml still has. */
export function listKeptComponentSettings(old: unknown, desired: unknown, edited: unknown): string[] {
    const isSame = (path: readonly string[], value: unknown): boolean =>
        value !== null && isDeepStrictEqual(readField(edited, path), value);
    return listFields(old)
        .filter(({ path, value }) => readField(desired, path) === undefined && isSame(path, value))
        .map(({ path }) => formatPath(path))
        .filter(isComponentSetting);
}

/** In `k0sConfig`, `null` and `$patch: "delete"` remove a value even if `old` does not declare it. */
function withoutRemovedKeys(old: RawObject, edited: RawObject): RawObject {
    const entries = Object.keys({ ...old, ...edited }).map((key): [string, unknown] => [
        key,
        withoutRemoved(key, old[key], edited[key]),
    ]);
    return Object.fromEntries(entries.filter(([, value]) => value !== undefined));
}

function withoutRemoved(name: string, old: unknown, edited: unknown): unknown {
    // To drop a `null` is to bring a value back.
    if (old === null || edited === null) return null;
    if (isObject(edited) && (old === undefined || isObject(old))) {
        const common = withoutRemovedKeys(objectOrEmpty(old), edited);
        return Object.keys(common).length === 0 ? undefined : common;
    }
    if (typeof old === "string" && typeof edited === "string") return withoutRemovedNames(name, old, edited);
    if (!Array.isArray(edited)) return edited === undefined ? undefined : old;
    if (isStringArray(old) && isStringArray(edited) && name === "rawArgs") return withoutRemovedArguments(old, edited);
    const oldEntries: unknown[] = Array.isArray(old) ? old : [];
    if ([...oldEntries, ...(edited as unknown[])].every((entry) => typeof objectOrEmpty(entry)["name"] === "string")) {
        const common = withoutRemovedEntries(oldEntries as RawObject[], edited as RawObject[]);
        return old === undefined && common.length === 0 ? undefined : common;
    }
    return edited.every((entry) => oldEntries.includes(entry)) ? edited : old;
}

/** For lists such as `featureGates` and `workerProfiles`, whose entries have names. */
function withoutRemovedEntries(old: readonly RawObject[], edited: readonly RawObject[]): RawObject[] {
    const deletions = edited.filter((entry) => entry["$patch"] === "delete");
    const kept = old.flatMap((entry): RawObject[] => {
        const successor = edited.find(({ name }) => name === entry["name"]);
        if (successor === undefined || deletions.includes(successor)) return [];
        return [entry["$patch"] === "delete" ? entry : withoutRemovedKeys(entry, successor)];
    });
    return [...kept, ...deletions];
}

function withoutRemovedArguments(old: readonly string[], edited: readonly string[]): string[] {
    const editedArguments = parseRawArgs(edited);
    const wordsOf = (text: string): string[] => text.match(/(?:"[^"]*"|'[^']*'|\S)+/g) ?? [];
    return parseRawArgs(old).flatMap((argument) => {
        const { name, value = "", tokens } = argument;
        const values = editedArguments.filter((other) => other.name === name).map((other) => other.value ?? "");
        if (values.length === 0) return [];
        if (values.includes(value)) return tokens;
        // Such a flag has the arguments of a component.
        const common = name.endsWith("-extra-args")
            ? withoutRemovedArguments(wordsOf(value), values.flatMap(wordsOf)).join(" ") || undefined
            : withoutRemovedNames(name, value, values.join(","));
        if (common === undefined) return [];
        return common === value ? tokens : replaceRawArgValue(argument, common);
    });
}

function withoutRemovedNames(setting: string, old: string, edited: string): string | undefined {
    if (!NAME_LIST.test(setting) || old === edited) return old;
    const nameOf = (entry: string): string => entry.replace(/=.*/, "").trim();
    const names = edited.split(",").map(nameOf);
    const common = old.split(",").filter((entry) => names.includes(nameOf(entry)));
    return common.join(",") || undefined;
}
