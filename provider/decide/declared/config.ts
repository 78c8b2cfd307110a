/** Compares the fields of `k0sConfig` with a controller's k0s.yaml and the ClusterConfig object, however they are spelled. */
import { parseGoNanoseconds } from "../../basics/go-duration";
import {
    type Field,
    type FieldPath,
    formatPath,
    isListEntry,
    readField,
    withField,
} from "../../model/settings/config-fields";
import type { ActualValues, FieldSource } from "../../model/settings/declared-values";
import { lowersQuotaTooFar } from "../../model/settings/etcd-quota";
import { usesDynamicConfig } from "../../model/machine/flags";
import { listConfiguredReleases, listsChart } from "../../model/settings/helm";
import { type RawObject, asArray, isList, isMissing, isObject, stringify } from "../../model/raw-object";
import { compareSettingValues, namesWithEffect } from "../../model/settings/changes";
import { DEFAULT_VALUES, ENCRYPTION, isClusterWideField, isReadAtStart } from "../../model/settings/table";
import { effectiveValuesOf } from "../../model/settings/values";

/** `value` is the one in effect, in the notation of `k0sConfig`. */
export interface DifferingField extends Field {
    readonly source: FieldSource;
    /** What restoring the declared value would do, if that rules it out. */
    readonly risk: RestoreRisk | undefined;
}

export const FIXED_SETTING_RISK = "change a fixed setting";
export const ENCRYPTION_RISK = "drop an encryption key";
const RELEASE_RISK = "uninstall a Helm release";
export const QUOTA_RISK = "leave etcd's database too little room; put the host's value into `k0sConfig`";
type RestoreRisk = typeof FIXED_SETTING_RISK | typeof ENCRYPTION_RISK | typeof RELEASE_RISK | typeof QUOTA_RISK;

/** In the ClusterConfig object, k0s or the API server replaces 0 or "" in these fields with a default. */
const DEFAULTED_FIELD =
    /\.(calico\.(mtu|mode|overlay|vxlan\w+|flex\w+)|(admin|agent|\w+Bind)Port|default_pull_policy|hairpin|type|image|version)$/;

/** `args` are those of the controller's service. `etcdSize` is that of the database. */
export function findDifferingFields(
    declared: readonly Field[],
    { config, clusterConfig }: ActualValues,
    args: readonly string[],
    etcdSize?: number,
): DifferingField[] {
    return declared.flatMap((field) => {
        const name = formatPath(field.path);
        if (field.path[0] !== "spec") return [];
        const isInObject = usesDynamicConfig(args) && isClusterWideField(name);
        if (config !== undefined && (!isInObject || isReadAtStart(name)) && !isInFile(field, config))
            return describeDifference(field, config, "k0s.yaml", etcdSize);
        if (clusterConfig !== undefined && isInObject && !isInClusterConfig(field, clusterConfig))
            return describeDifference(field, clusterConfig, "the ClusterConfig object");
        return [];
    });
}

function isInFile({ path, value }: Field, config: RawObject): boolean {
    const name = formatPath(path);
    const actual = readField(config, path);
    // Other tools add names of their own.
    if (name === "spec.api.sans" && isList(value))
        return value.every((san) => asArray(actual).some((other) => hasValue(other, san)));
    return hasValue(actual, value) || (isMissing(actual) && value === DEFAULT_VALUES.get(name));
}

/**
 * k0s and the API server add defaults to the object and strip others from it. So a field that is absent there, or
 * declared as `null`, can be compared only if it has no default, or a known one.
 */
function isInClusterConfig({ path, value: declared }: Field, object: RawObject): boolean {
    const actual = readField(object, path);
    if (isListEntry(path) || path.includes("extraArgs")) return hasValue(actual, declared);
    const value = isEmpty(declared) && DEFAULTED_FIELD.test(formatPath(path)) ? null : declared;
    const defaultValue = DEFAULT_VALUES.get(formatPath(path));
    if (isMissing(actual) || value === null)
        return defaultValue === undefined || hasValue(actual ?? defaultValue, value ?? defaultValue);
    // k0s replaces the registry of each image with `spec.images.repository`.
    const isRewritten = path.at(-1) === "image" && Boolean(readField(object, ["spec", "images", "repository"]));
    const baseName = (image: unknown): string => stringify(image).replace(/.*\//, "");
    return isRewritten ? baseName(actual) === baseName(value) : hasValue(actual, value);
}

/** An object may have further keys. */
function hasValue(actual: unknown, declared: unknown): boolean {
    if (isMissing(declared)) return isMissing(actual);
    if (isObject(declared))
        return isObject(actual) && Object.entries(declared).every(([key, value]) => hasEntry(actual, key, value));
    if (isList(declared)) {
        const entries = asArray(actual);
        return entries.length === declared.length && declared.every((entry, index) => hasValue(entries[index], entry));
    }
    return normalizeScalar(stringify(actual ?? "")) === normalizeScalar(stringify(declared));
}

/** Go reads a key in any case, and omits most empty values. A feature gate without `components` gets all of them. */
function hasEntry(object: RawObject, key: string, declared: unknown): boolean {
    const actual =
        object[key] ?? Object.entries(object).find(([name]) => name.toLowerCase() === key.toLowerCase())?.[1];
    const isUnset = isMissing(actual) || actual === "0s" || key === "components";
    return hasValue(actual, declared) || (isUnset && isEmpty(declared));
}

function isEmpty(value: unknown): boolean {
    return isObject(value) || isList(value) ? Object.values(value).every(isEmpty) : !value;
}

/**
 * Go writes the duration `10m` as `10m0s`, and k0s also accepts it in nanoseconds. A YAML block may gain or lose its last
 * line break.
 */
export function normalizeScalar(text: string): string {
    return /^[\d.]/.test(text) ? String(parseGoNanoseconds(text) ?? text.trim()) : text.trim();
}

function describeDifference(
    { path, value }: Field,
    config: RawObject,
    source: FieldSource,
    etcdSize?: number,
): DifferingField {
    const restored = withField(config, path, value ?? undefined);
    return {
        path,
        value: readField(config, path) ?? absenceOf(path),
        source,
        risk: findRisk(config, restored, etcdSize),
    };
}

function absenceOf(path: FieldPath): unknown {
    return isListEntry(path) ? { name: path.at(-1), $patch: "delete" } : null;
}

function findRisk(current: RawObject, restored: RawObject, etcdSize?: number): RestoreRisk | undefined {
    const changes = compareSettingValues({ k0sConfig: current }, { k0sConfig: restored });
    if (changes.some(({ name }) => name === ENCRYPTION) && encryptionFileOf(current) !== "") return ENCRYPTION_RISK;
    if (namesWithEffect(changes, "fixed").length > 0) return FIXED_SETTING_RISK;
    if (lowersQuotaTooFar({ k0sConfig: current }, { k0sConfig: restored }, etcdSize)) return QUOTA_RISK;
    return listConfiguredReleases(current).every((release) => listsChart(restored, release)) ? undefined : RELEASE_RISK;
}

/** The path of the API server's encryption keys, or "". */
export function encryptionFileOf(k0sConfig: unknown): string {
    return stringify(effectiveValuesOf({ k0sConfig }).get(ENCRYPTION) ?? "");
}
