/** Addresses the fields of a k0s ClusterConfig by path, such as `["spec", "api", "extraArgs", "event-ttl"]`. */
import { isDeepStrictEqual } from "node:util";
import { type RawObject, UNKNOWN, isObject, objectOrEmpty } from "../raw-object";

export type FieldPath = readonly string[];

export interface Field {
    readonly path: FieldPath;
    readonly value: unknown;
}

/** In these lists, each entry is a field of its own, and its `name` is the last part of the path. */
const NAMED_LISTS = ["spec.extensions.helm.charts", "spec.extensions.helm.repositories", "spec.workerProfiles"];

export function isListEntry(path: FieldPath): boolean {
    return NAMED_LISTS.includes(path.slice(0, -1).join("."));
}

/** For example `spec.api.port`, or `spec.workerProfiles[gpu]`. */
export function formatPath(path: FieldPath): string {
    return isListEntry(path) ? `${path.slice(0, -1).join(".")}[${path.at(-1) ?? ""}]` : path.join(".");
}

export function startsWithPath(path: FieldPath, prefix: FieldPath): boolean {
    return prefix.every((key, index) => path[index] === key);
}

/** The scalars, lists and named entries of a configuration. An entry with `$patch: "delete"` has the value `null`. */
export function listFields(value: unknown, path: FieldPath = []): Field[] {
    if (value === undefined) return [];
    if (isObject(value)) return Object.entries(value).flatMap(([key, child]) => listFields(child, [...path, key]));
    if (!NAMED_LISTS.includes(path.join(".")) || !hasUniqueNames(value)) return [{ path, value }];
    return value.map((entry) => ({ path: [...path, entry.name], value: entry["$patch"] === "delete" ? null : entry }));
}

function hasUniqueNames(list: unknown): list is readonly (RawObject & { readonly name: string })[] {
    if (!Array.isArray(list)) return false;
    const names = list.map((entry) => objectOrEmpty(entry)["name"]);
    return new Set(names.filter((name) => typeof name === "string" && name !== UNKNOWN)).size === list.length;
}

export function readField(config: unknown, path: FieldPath): unknown {
    const key = path.at(-1);
    if (key === undefined) return config;
    const parent = readField(config, path.slice(0, -1));
    if (isListEntry(path)) return entriesOf(parent).find(({ name }) => name === key);
    return isObject(parent) && Object.hasOwn(parent, key) ? parent[key] : undefined;
}

/** Sets a field. An undefined value deletes it, and any parent that becomes empty. */
export function withField(config: RawObject, path: FieldPath, value: unknown): RawObject {
    const key = path.at(-1);
    if (key === undefined) return objectOrEmpty(value);
    if (isDeepStrictEqual(readField(config, path), value)) return config;
    const parentPath = path.slice(0, -1);
    const parent = readField(config, parentPath);
    const changed = isListEntry(path)
        ? withEntry(entriesOf(parent), key, value)
        : withKey(objectOrEmpty(parent), key, value);
    return withField(config, parentPath, Object.keys(changed).length === 0 ? undefined : changed);
}

export function annotationPath(name: string): FieldPath {
    return ["metadata", "annotations", name];
}

function entriesOf(list: unknown): RawObject[] {
    return Array.isArray(list) ? list.map(objectOrEmpty) : [];
}

function withEntry(entries: readonly RawObject[], name: string, value: unknown): unknown[] {
    if (!entries.some((entry) => entry["name"] === name)) return [...entries, value];
    return entries.map((entry) => (entry["name"] === name ? value : entry)).filter((entry) => entry !== undefined);
}

function withKey(map: RawObject, key: string, value: unknown): RawObject {
    const { [key]: _, ...siblings } = map;
    return value === undefined ? siblings : { ...map, [key]: value };
}
