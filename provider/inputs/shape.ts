import { omitUndefined } from "../basics/omit-undefined";
import { containsMatch, isObject, isMissing, UNKNOWN } from "../model/raw-object";

/**
 * Composable validators ("shapes") for plain values. A shape reports errors with their property path, applies defaults,
 * and passes Pulumi's unknown values through at any depth. Errors quote a value only if it cannot be secret.
 */

export interface Problem {
    /** Path of the property: `cluster.controllers[0].host`. */
    readonly property: string;
    readonly reason: string;
}

export type ReportProblem = (property: string, reason: string) => void;

/** Discards errors, for values that are already validated. Shapes then skip costly checks and only apply defaults. */
export const ignoreProblems: ReportProblem = () => undefined;

/** Validates a value that is present and known, and returns it with defaults applied. `path` is its property path. */
export interface Shape {
    (value: unknown, path: string, report: ReportProblem): unknown;
    /** JSON Schema for editors, which may be more permissive than the validator. If absent, any value matches. */
    readonly schema?: JsonSchema;
}

/** A part of a JSON Schema, draft 7. */
export type JsonSchema = Readonly<Record<string, unknown>>;

/** Attaches a JSON Schema to a shape. */
export function withSchema(schema: JsonSchema, shape: Shape): Shape {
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
export function text(rule: (value: string) => string | undefined = validateNotEmpty): Shape {
    return withSchema({ type: "string" }, (value, path, report) => {
        if (report === ignoreProblems) return value;
        const reason = typeof value === "string" ? rule(value) : `must be a string, got ${describeType(value)}`;
        if (reason !== undefined) report(path, reason);
        return value;
    });
}

/** A string that matches `expression`. The error message is "must be <expected>, got <value>". */
export function pattern(expression: RegExp, expected: string): Shape {
    const matchingText = text((value) =>
        expression.test(value) ? undefined : `must be ${expected}, got ${quote(value)}`,
    );
    return withSchema({ type: "string", pattern: expression.source }, matchingText);
}

export function number(limits: { min: number; max?: number; integer?: boolean; expected: string }): Shape {
    const { min, max, integer } = limits;
    const isValidNumber = integer === true ? Number.isInteger : Number.isFinite;
    const schema = { type: integer === true ? "integer" : "number", minimum: min, ...omitUndefined({ maximum: max }) };
    return withSchema(schema, (value, path, report) => {
        if (typeof value !== "number") report(path, `must be a number, got ${describeType(value)}`);
        else if (!isValidNumber(value) || value < min || value > (max ?? Infinity))
            report(path, `must be ${limits.expected}, got ${value}`);
        // The state stores -0 as 0, so -0 would cause a permanent diff.
        return Object.is(value, -0) ? 0 : value;
    });
}

export const bool: Shape = withSchema({ type: "boolean" }, (value, path, report) => {
    if (typeof value !== "boolean") report(path, `must be true or false, got ${describeType(value)}`);
    return value;
});

export function oneOf(...choices: readonly string[]): Shape {
    return withSchema({ enum: choices }, (value, path, report) => {
        const isAllowed = typeof value === "string" && choices.includes(value);
        if (!isAllowed) report(path, `must be ${formatChoices(choices)}, got ${quote(value)}`);
        return value;
    });
}

/** The given shape, or `false`. */
export function orFalse(shape: Shape): Shape {
    return withSchema({ anyOf: [{ const: false }, schemaOf(shape)] }, (value, path, report) =>
        value === false ? value : shape(value, path, report),
    );
}

export function list(item: Shape): Shape {
    return withSchema({ type: "array", items: schemaOf(item) }, (value, path, report) => {
        if (!Array.isArray(value)) {
            report(path, `must be a list, got ${describeType(value)}`);
            return value;
        }
        // Undefined becomes null, because Pulumi cannot serialise it in a list and entries must not be dropped.
        return value.map((entry: unknown, i) =>
            entry === UNKNOWN ? entry : item(entry ?? null, `${path}[${i}]`, report),
        );
    });
}

/** A map with user-defined keys. `rule` returns an error message for an invalid key, or undefined. */
export function map(item: Shape, rule: (key: string) => string | undefined): Shape {
    return withSchema({ type: "object", additionalProperties: schemaOf(item) }, (value, path, report) => {
        if (!isObject(value)) {
            report(path, `must be a map, got ${describeType(value)}`);
            return value;
        }
        const result = Object.entries(value).map(([key, entry]) => {
            const reason = report === ignoreProblems ? undefined : rule(key);
            if (reason !== undefined) report(path, reason);
            return [key, validateField({ shape: item }, entry, `${path}[${quote(key)}]`, report)] as const;
        });
        return Object.fromEntries(result.filter(([, entry]) => entry !== undefined));
    });
}

/**
 * Any JSON value. It is normalised through JSON, because a value that the state cannot store would cause a permanent
 * diff.
 */
export const anything: Shape = (value, path, report) => {
    if (report === ignoreProblems || !containsMatch(value, changesInJson)) return value;
    if (containsMatch(value, isNonFinite)) report(path, "must contain only finite numbers");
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
    return withSchema(objectSchema(fields), (value, path, report) => {
        if (!isObject(value)) {
            report(path, `must be an object, got ${describeType(value)}`);
            return value;
        }
        for (const key of report === ignoreProblems ? [] : Object.keys(value)) {
            if (!isMissing(value[key]) && !Object.hasOwn(fields, key)) {
                report(joinPath(path, key), hintFor(key) ?? describeUnknownField(key, Object.keys(fields)));
            }
        }
        const result: Record<string, unknown> = {};
        for (const [key, field] of entries) {
            const entry = validateField(field, value[key], joinPath(path, key), report);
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

function validateField(field: Field, value: unknown, path: string, report: ReportProblem): unknown {
    if (value === UNKNOWN) return value;
    if (!isMissing(value)) return field.shape(value, path, report);
    if (field.fallback !== undefined) return field.shape(field.fallback, path, report);
    if (field.required !== undefined) report(path, field.required);
    return undefined;
}

function validateNotEmpty(value: string): string | undefined {
    return value === "" ? "must not be empty" : undefined;
}

function describeUnknownField(key: string, fieldNames: readonly string[]): string {
    const suggestion =
        fieldNames.find((name) => editDistance(name.toLowerCase(), key.toLowerCase()) <= 2) ??
        findBySubstring(key, fieldNames);
    return `is not an input${suggestion === undefined ? "" : `; did you mean ${suggestion}?`}`;
}

/** Finds a known name that contains the key or is contained in it, such as `downloadUrl` for `url`. */
function findBySubstring(key: string, fieldNames: readonly string[]): string | undefined {
    const lowerCaseKey = key.toLowerCase();
    return fieldNames.find((name) => {
        const lowerCaseName = name.toLowerCase();
        return (
            Math.min(lowerCaseKey.length, lowerCaseName.length) >= 3 &&
            (lowerCaseName.includes(lowerCaseKey) || lowerCaseKey.includes(lowerCaseName))
        );
    });
}

/** Levenshtein distance. Field names are short, so quadratic time is fine. */
function editDistance(a: string, b: string): number {
    let row = Array.from({ length: b.length + 1 }, (_, i) => i);
    for (let i = 1; i <= a.length; i++) {
        const next = [i];
        for (let j = 1; j <= b.length; j++) {
            const substitutionCost = (row[j - 1] ?? 0) + (a[i - 1] === b[j - 1] ? 0 : 1);
            next.push(Math.min(substitutionCost, (row[j] ?? 0) + 1, (next[j - 1] ?? 0) + 1));
        }
        row = next;
    }
    return row[b.length] ?? 0;
}

/** Quotes a value for an error message. A string that is long or may contain credentials is described by its length. */
export function quote(value: unknown): string {
    if (typeof value !== "string") return describeType(value);
    return value.length > 64 || /[@\s]/.test(value) ? `a string of ${value.length} characters` : JSON.stringify(value);
}

export function describeType(value: unknown): string {
    if (isMissing(value)) return "nothing";
    if (Array.isArray(value)) return "a list";
    return typeof value === "object" ? "an object" : `a ${typeof value}`;
}

function formatChoices(choices: readonly string[]): string {
    const quoted = choices.map((choice) => JSON.stringify(choice));
    return quoted.length < 2 ? quoted.join("") : `${quoted.slice(0, -1).join(", ")} or ${quoted.at(-1)}`;
}

function joinPath(path: string, key: string): string {
    return path === "" ? key : `${path}.${key}`;
}
