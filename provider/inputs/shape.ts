import { defined } from "../basics/defined";
import { holds, isBag, isMissing, UNKNOWN } from "../model/bag";

/**
 * Composable validators ("shapes") for plain values. A shape reports errors with their property path, applies defaults,
 * and passes Pulumi's unknown values through at any depth. Errors quote a value only if it cannot be secret.
 */

export interface Problem {
    /** Path of the property: `cluster.controllers[0].host`. */
    readonly property: string;
    readonly reason: string;
}

export type Report = (property: string, reason: string) => void;

/** Discards errors, for values that are already validated. Shapes then skip costly checks and only apply defaults. */
export const silent: Report = () => undefined;

/** Validates a value that is present and known, and returns it with defaults applied. `at` is its property path. */
export interface Shape {
    (value: unknown, at: string, report: Report): unknown;
    /** JSON Schema for editors, which may be more permissive than the validator. If absent, any value matches. */
    readonly schema?: JsonSchema;
}

/** A part of a JSON Schema, draft 7. */
export type JsonSchema = Readonly<Record<string, unknown>>;

/** Attaches a JSON Schema to a shape. */
export function described(schema: JsonSchema, shape: Shape): Shape {
    return Object.assign(shape, { schema });
}

export interface Field {
    readonly shape: Shape;
    /** The default for a missing value. It passes through `shape` too, so `{}` yields the defaults of nested fields. */
    readonly fallback?: unknown;
    /** The error message for a missing value. Absent if the field is optional. */
    readonly required?: string;
}

export type Fields = Readonly<Record<string, Field>>;

/** A string. `rule` returns an error message, or undefined if the string is valid. */
export function text(rule: (value: string) => string | undefined = notEmpty): Shape {
    return described({ type: "string" }, (value, at, report) => {
        if (report === silent) return value;
        const reason = typeof value === "string" ? rule(value) : `must be a string, got ${kindOf(value)}`;
        if (reason !== undefined) report(at, reason);
        return value;
    });
}

/** A string that matches `expression`. The error message is "must be <expected>, got <value>". */
export function pattern(expression: RegExp, expected: string): Shape {
    const isMatch = text((value) => (expression.test(value) ? undefined : `must be ${expected}, got ${quote(value)}`));
    return described({ type: "string", pattern: expression.source }, isMatch);
}

export function number(limits: { min: number; max?: number; integer?: boolean; expected: string }): Shape {
    const { min, max, integer } = limits;
    const schema = { type: integer === true ? "integer" : "number", minimum: min, ...defined({ maximum: max }) };
    return described(schema, (value, at, report) => {
        if (typeof value !== "number") report(at, `must be a number, got ${kindOf(value)}`);
        else if (!isWithin(value, limits)) report(at, `must be ${limits.expected}, got ${value}`);
        // The state stores -0 as 0, so -0 would cause a permanent diff.
        return Object.is(value, -0) ? 0 : value;
    });
}

export const bool: Shape = described({ type: "boolean" }, (value, at, report) => {
    if (typeof value !== "boolean") report(at, `must be true or false, got ${kindOf(value)}`);
    return value;
});

export function oneOf(...choices: readonly string[]): Shape {
    return described({ enum: choices }, (value, at, report) => {
        const known = typeof value === "string" && choices.includes(value);
        if (!known) report(at, `must be ${orList(choices)}, got ${quote(value)}`);
        return value;
    });
}

/** The given shape, or `false`. */
export function orFalse(shape: Shape): Shape {
    return described({ anyOf: [{ const: false }, schemaOf(shape)] }, (value, at, report) =>
        value === false ? value : shape(value, at, report),
    );
}

export function list(item: Shape): Shape {
    return described({ type: "array", items: schemaOf(item) }, (value, at, report) => {
        if (!Array.isArray(value)) {
            report(at, `must be a list, got ${kindOf(value)}`);
            return value;
        }
        // Undefined becomes null, because Pulumi cannot serialise it in a list and entries must not be dropped.
        return value.map((entry: unknown, i) =>
            entry === UNKNOWN ? entry : item(entry ?? null, `${at}[${i}]`, report),
        );
    });
}

/** A map with user-defined keys. `rule` returns an error message for an invalid key, or undefined. */
export function map(item: Shape, rule: (key: string) => string | undefined): Shape {
    return described({ type: "object", additionalProperties: schemaOf(item) }, (value, at, report) => {
        if (!isBag(value)) {
            report(at, `must be a map, got ${kindOf(value)}`);
            return value;
        }
        const result = Object.entries(value).map(([key, entry]) => {
            const reason = report === silent ? undefined : rule(key);
            if (reason !== undefined) report(at, reason);
            return [key, validateField({ shape: item }, entry, `${at}[${quote(key)}]`, report)] as const;
        });
        return Object.fromEntries(result.filter(([, entry]) => entry !== undefined));
    });
}

/**
 * Any JSON value. It is normalised through JSON, because a value that the state cannot store would cause a permanent
 * diff.
 */
export const anything: Shape = (value, at, report) => {
    if (report === silent || !holds(value, changesInJson)) return value;
    if (holds(value, isNonFinite)) report(at, "must contain only finite numbers");
    return JSON.parse(JSON.stringify(value)) as unknown;
};

/** True for values that a JSON round trip changes, such as NaN, -0, undefined and class instances. */
function changesInJson(value: unknown): boolean {
    if (typeof value === "number") return isNonFinite(value) || Object.is(value, -0);
    if (typeof value !== "object") return typeof value !== "string" && typeof value !== "boolean";
    return value !== null && !Array.isArray(value) && Object.getPrototypeOf(value) !== Object.prototype;
}

function isNonFinite(value: unknown): boolean {
    return typeof value === "number" && !Number.isFinite(value);
}

/** An object with only these fields. `hints` has specific error messages for common wrong field names. */
export function object(fields: Fields, hints: Readonly<Record<string, string>> = {}): Shape {
    const entries = Object.entries(fields);
    const hintFor = (key: string): string | undefined => (Object.hasOwn(hints, key) ? hints[key] : undefined);
    return described(objectSchema(fields), (value, at, report) => {
        if (!isBag(value)) {
            report(at, `must be an object, got ${kindOf(value)}`);
            return value;
        }
        for (const key of report === silent ? [] : Object.keys(value)) {
            if (!isMissing(value[key]) && !Object.hasOwn(fields, key)) {
                report(join(at, key), hintFor(key) ?? notAnInput(key, Object.keys(fields)));
            }
        }
        const result: Record<string, unknown> = {};
        for (const [key, field] of entries) {
            const entry = validateField(field, value[key], join(at, key), report);
            if (entry !== undefined) result[key] = entry;
        }
        return result;
    });
}

/** A schema of an object with exactly these fields. */
export function objectSchema(fields: Fields): JsonSchema {
    const required = Object.keys(fields).filter((name) => fields[name]?.required !== undefined);
    return {
        type: "object",
        additionalProperties: false,
        properties: Object.fromEntries(Object.entries(fields).map(([name, { shape }]) => [name, schemaOf(shape)])),
        ...(required.length > 0 && { required }),
    };
}

function schemaOf({ schema = {} }: Shape): JsonSchema {
    return schema;
}

function validateField(field: Field, value: unknown, at: string, report: Report): unknown {
    if (value === UNKNOWN) return value;
    if (!isMissing(value)) return field.shape(value, at, report);
    if (field.fallback !== undefined) return field.shape(field.fallback, at, report);
    if (field.required !== undefined) report(at, field.required);
    return undefined;
}

function isWithin(
    value: number,
    { min, max = Infinity, integer = false }: { min: number; max?: number; integer?: boolean },
) {
    return Number.isFinite(value) && value >= min && value <= max && (!integer || Number.isInteger(value));
}

function notEmpty(value: string): string | undefined {
    return value === "" ? "must not be empty" : undefined;
}

function notAnInput(key: string, known: readonly string[]): string {
    const close =
        known.find((name) => distance(name.toLowerCase(), key.toLowerCase()) <= 2) ?? findBySubstring(key, known);
    return `is not an input${close === undefined ? "" : `; did you mean ${close}?`}`;
}

/** Finds a known name that contains the key or is contained in it, such as `downloadUrl` for `url`. */
function findBySubstring(key: string, known: readonly string[]): string | undefined {
    const word = key.toLowerCase();
    return known.find((name) => {
        const other = name.toLowerCase();
        return Math.min(word.length, other.length) >= 3 && (other.includes(word) || word.includes(other));
    });
}

/** Levenshtein distance. Field names are short, so quadratic time is fine. */
function distance(a: string, b: string): number {
    let row = Array.from({ length: b.length + 1 }, (_, i) => i);
    for (let i = 1; i <= a.length; i++) {
        const next = [i];
        for (let j = 1; j <= b.length; j++) {
            const swap = (row[j - 1] ?? 0) + (a[i - 1] === b[j - 1] ? 0 : 1);
            next.push(Math.min(swap, (row[j] ?? 0) + 1, (next[j - 1] ?? 0) + 1));
        }
        row = next;
    }
    return row[b.length] ?? 0;
}

/** Quotes a value for an error message. A string that is long or may contain credentials is described by its length. */
export function quote(value: unknown): string {
    if (typeof value !== "string") return kindOf(value);
    return value.length > 64 || /[@\s]/.test(value) ? `a string of ${value.length} characters` : JSON.stringify(value);
}

export function kindOf(value: unknown): string {
    if (isMissing(value)) return "nothing";
    if (Array.isArray(value)) return "a list";
    return typeof value === "object" ? "an object" : `a ${typeof value}`;
}

function orList(choices: readonly string[]): string {
    const quoted = choices.map((choice) => JSON.stringify(choice));
    return quoted.length < 2 ? quoted.join("") : `${quoted.slice(0, -1).join(", ")} or ${quoted.at(-1)}`;
}

function join(at: string, key: string): string {
    return at === "" ? key : `${at}.${key}`;
}
