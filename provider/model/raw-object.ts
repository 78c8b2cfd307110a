/** Utilities for unvalidated objects: Pulumi's inputs and outputs, and parsed YAML or JSON documents. */

/** What Pulumi sends for a value it does not know yet (`pulumi.runtime.unknownValue`). */
export const UNKNOWN = "04da6b54-80e4-46f7-96ec-b56ff0331ba9";

export type RawObject = Readonly<Record<string, unknown>>;

export function isObject(value: unknown): value is RawObject {
    return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** The object, or an empty one in place of anything else. */
export function objectOrEmpty(value: unknown): RawObject {
    return isObject(value) ? value : {};
}

/** Like `String`, but objects become JSON. `String` would throw on user input such as `{ toString: 1 }`. */
export function stringify(value: unknown): string {
    return typeof value === "object" && value !== null ? JSON.stringify(value) : String(value);
}

export function isMissing(value: unknown): value is undefined | null {
    return value === undefined || value === null;
}

/** Whether the value, or anything inside it, is unknown in a preview. */
export function containsUnknown(value: unknown): boolean {
    return containsMatch(value, (nestedValue) => nestedValue === UNKNOWN);
}

export function containsMatch(value: unknown, predicate: (nestedValue: unknown) => boolean): boolean {
    if (predicate(value)) return true;
    if (typeof value !== "object" || value === null) return false;
    return Object.values(value).some((nestedValue) => containsMatch(nestedValue, predicate));
}

/** Parses a stored JSON object. Anything else, such as an annotation that was edited by hand, counts as empty. */
export function parseJsonObject(text: string | undefined): RawObject {
    return objectOrEmpty(tryParseJson(text));
}

/** Undefined if the text is missing or is not JSON. The parser's error is dropped, because it may quote secrets. */
export function tryParseJson(text: string | undefined): unknown {
    try {
        return text === undefined ? undefined : JSON.parse(text);
    } catch {
        return undefined;
    }
}

/** The nested object at `path`, or an empty one. */
export function objectAt(value: unknown, ...path: readonly string[]): RawObject {
    return path.reduce((parent, key) => objectOrEmpty(parent[key]), objectOrEmpty(value));
}

/** `Array.isArray` alone would narrow a read-only array to `any[]`. */
export function isList(value: unknown): value is readonly unknown[] {
    return Array.isArray(value);
}

export function asArray(value: unknown): readonly unknown[] {
    return Array.isArray(value) ? value : [];
}

export function isStringArray(value: unknown): value is readonly string[] {
    return Array.isArray(value) && value.every((item) => typeof item === "string");
}

export function asString(value: unknown): string | undefined {
    return typeof value === "string" ? value : undefined;
}

/** An empty string counts as missing. */
export function asNonEmptyString(value: unknown): string | undefined {
    return value === "" ? undefined : asString(value);
}

export function asNumber(value: unknown): number | undefined {
    return typeof value === "number" ? value : undefined;
}

/** Undefined unless the value is a string that is already known in a preview. */
export function asKnownString(value: unknown): string | undefined {
    return value === UNKNOWN ? undefined : asString(value);
}
