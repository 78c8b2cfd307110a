import { isTree, type Tree } from "../tree";

/** A response does not match the API's schema. The message names fields, never their values. */
export class UnreadableError extends Error {}

/**
 * Typed access to an API object's raw JSON. A missing or `null` field is undefined, because Kubernetes omits empty values. A
 * field of the wrong type throws, so that malformed data is never taken as proof of absence.
 */
export class Fields {
    private constructor(
        private readonly tree: Tree,
        private readonly at: string,
    ) {}

    static of(value: unknown, at = "it"): Fields {
        if (isTree(value)) return new Fields(value, at);
        throw new UnreadableError(`${at} is not an object`);
    }

    /** Neither missing nor `null`. */
    has(name: string): boolean {
        return this.valueOf(name) !== undefined;
    }

    /** A nested object; empty if the field is missing. */
    inner(name: string): Fields {
        return Fields.of(this.valueOf(name) ?? {}, name);
    }

    text(name: string): string | undefined {
        return this.find(name, "text", isText);
    }

    /** A required string. Throws if it is missing or empty. */
    needed(name: string): string {
        const text = this.text(name);
        if (text) return text;
        throw new UnreadableError(`${this.at} has no ${name}`);
    }

    integer(name: string): number | undefined {
        return this.find(name, "integer", isInteger);
    }

    flag(name: string): boolean | undefined {
        return this.find(name, "boolean", isFlag);
    }

    /** An RFC 3339 timestamp, unparsed. */
    time(name: string): string | undefined {
        return this.find(name, "time", isTime);
    }

    list(name: string): readonly Fields[] {
        return this.items(name).map((item) => Fields.of(item, `an item of ${name}`));
    }

    texts(name: string): readonly string[] {
        const items = this.items(name);
        if (items.every(isText)) return items;
        throw new UnreadableError(`${name} is not a list of strings`);
    }

    /** A required list, with its items unparsed. Go may encode an empty list as `null`. */
    all(name: string): readonly unknown[] {
        if (Object.hasOwn(this.tree, name)) return this.items(name);
        throw new UnreadableError(`${this.at} has no ${name}`);
    }

    /** A map of strings, such as labels or annotations. */
    map(name: string): Readonly<Record<string, string>> {
        const { tree } = this.inner(name);
        if (Object.values(tree).every((value) => typeof value === "string")) return tree as Record<string, string>;
        throw new UnreadableError(`${name} is not a map of strings`);
    }

    /** The entries of a map of strings, numbers and booleans, with the values as strings. */
    scalars(name: string): readonly (readonly [key: string, value: string])[] {
        return Object.entries(this.inner(name).tree).map(([key, value]) => {
            if (isText(value) || isFlag(value) || typeof value === "number") return [key, String(value)];
            throw new UnreadableError(`${name} is not a map of scalar values`);
        });
    }

    private items(name: string): readonly unknown[] {
        return this.find(name, "list", isList) ?? [];
    }

    private find<T>(name: string, kind: string, is: (value: unknown) => value is T): T | undefined {
        const value = this.valueOf(name);
        if (value === undefined || is(value)) return value;
        throw new UnreadableError(`${name} is not a valid ${kind}`);
    }

    private valueOf(name: string): unknown {
        return Object.hasOwn(this.tree, name) ? (this.tree[name] ?? undefined) : undefined;
    }
}

const isText = (value: unknown): value is string => typeof value === "string";
const isInteger = (value: unknown): value is number => Number.isSafeInteger(value);
const isFlag = (value: unknown): value is boolean => typeof value === "boolean";
const isList = (value: unknown): value is readonly unknown[] => Array.isArray(value);

/** Checks the format too, because `Date.parse` accepts many other strings. */
function isTime(value: unknown): value is string {
    const isRfc3339 = isText(value) && /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)$/.test(value);
    return isRfc3339 && !Number.isNaN(Date.parse(value));
}
