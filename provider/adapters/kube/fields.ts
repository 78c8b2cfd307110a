import { isTree, type Tree } from "../tree";

/** An answer that is not what the API defines. Its words are names of fields, never their content. */
export class UnreadableError extends Error {}

/**
 * Fields of an object as the API server sent it. One that is missing, or `null`, is undefined: Kubernetes leaves out what is empty. One of
 * another kind is an error: taken for missing, it would say that something is not there.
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

    /** An empty one where it is missing. */
    inner(name: string): Fields {
        return Fields.of(this.valueOf(name) ?? {}, name);
    }

    text(name: string): string | undefined {
        return this.find(name, "text", isText);
    }

    /** Neither missing nor empty. */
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

    /** Of RFC 3339, as it stands there. */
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

    /** A list that has to be there, as it came; Go may write an empty one as `null`. */
    all(name: string): readonly unknown[] {
        if (Object.hasOwn(this.tree, name)) return this.items(name);
        throw new UnreadableError(`${this.at} has no ${name}`);
    }

    /** Labels and annotations. */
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

/** `Date.parse` alone finds a date in many other texts. */
function isTime(value: unknown): value is string {
    const isWritten = isText(value) && /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)$/.test(value);
    return isWritten && !Number.isNaN(Date.parse(value));
}
