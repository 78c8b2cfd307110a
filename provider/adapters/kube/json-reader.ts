import { isList, isObject, type RawObject } from "../../model/raw-object";

/** A response does not match the API's schema. The message names fields, never their values. */
export class MalformedResponseError extends Error {}

/**
 * Typed access to an API object's raw JSON. A missing or `null` field is undefined, because Kubernetes omits empty
 * values. A field of the wrong type throws, so that malformed data is never taken as proof of absence.
 */
export class JsonReader {
    private constructor(
        private readonly tree: RawObject,
        private readonly label: string,
    ) {}

    static of(value: unknown, label = "it"): JsonReader {
        if (isObject(value)) return new JsonReader(value, label);
        throw new MalformedResponseError(`${label} is not an object`);
    }

    /** Neither missing nor `null`. */
    has(name: string): boolean {
        return this.valueOf(name) !== undefined;
    }

    /** A nested object; empty if the field is missing. */
    object(name: string): JsonReader {
        return JsonReader.of(this.valueOf(name) ?? {}, name);
    }

    string(name: string): string | undefined {
        return this.readTyped(name, "text", isString);
    }

    /** Throws if the field is missing or empty. */
    requiredString(name: string): string {
        const text = this.string(name);
        if (text) return text;
        throw new MalformedResponseError(`${this.label} has no ${name}`);
    }

    integer(name: string): number | undefined {
        return this.readTyped(name, "integer", isInteger);
    }

    boolean(name: string): boolean | undefined {
        return this.readTyped(name, "boolean", isBoolean);
    }

    /** An RFC 3339 timestamp, unparsed. */
    time(name: string): string | undefined {
        return this.readTyped(name, "time", isTime);
    }

    list(name: string): readonly JsonReader[] {
        return this.items(name).map((item) => JsonReader.of(item, `an item of ${name}`));
    }

    strings(name: string): readonly string[] {
        const items = this.items(name);
        if (items.every(isString)) return items;
        throw new MalformedResponseError(`${name} is not a list of strings`);
    }

    /** A required list, with its items unparsed. Go may encode an empty list as `null`. */
    requiredArray(name: string): readonly unknown[] {
        if (Object.hasOwn(this.tree, name)) return this.items(name);
        throw new MalformedResponseError(`${this.label} has no ${name}`);
    }

    /** A map of strings, such as labels or annotations. */
    stringMap(name: string): Readonly<Record<string, string>> {
        const { tree } = this.object(name);
        if (Object.values(tree).every((value) => typeof value === "string")) return tree as Record<string, string>;
        throw new MalformedResponseError(`${name} is not a map of strings`);
    }

    /** The entries of a map of strings, numbers and booleans, with the values as strings. */
    scalars(name: string): readonly (readonly [key: string, value: string])[] {
        return Object.entries(this.object(name).tree).map(([key, value]) => {
            if (isString(value) || isBoolean(value) || typeof value === "number") return [key, String(value)];
            throw new MalformedResponseError(`${name} is not a map of scalar values`);
        });
    }

    private items(name: string): readonly unknown[] {
        return this.readTyped(name, "list", isList) ?? [];
    }

    private readTyped<T>(name: string, typeName: string, isValid: (value: unknown) => value is T): T | undefined {
        const value = this.valueOf(name);
        if (value === undefined || isValid(value)) return value;
        throw new MalformedResponseError(`${name} is not a valid ${typeName}`);
    }

    private valueOf(name: string): unknown {
        return Object.hasOwn(this.tree, name) ? (this.tree[name] ?? undefined) : undefined;
    }
}

const isString = (value: unknown): value is string => typeof value === "string";
const isInteger = (value: unknown): value is number => Number.isSafeInteger(value);
const isBoolean = (value: unknown): value is boolean => typeof value === "boolean";

/** Checks the format too, because `Date.parse` accepts many other strings. */
function isTime(value: unknown): value is string {
    const isRfc3339 = isString(value) && /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)$/.test(value);
    return isRfc3339 && !Number.isNaN(Date.parse(value));
}
