/**
 * Applies the `k0sConfig` input to a k0s configuration that other tools may have written too. The program is the truth
 * for the fields that it declares, and leaves all others alone (safety.md 39).
 *
 * So that dropping a field undoes it, the configuration records the value that each field had before the program first
 * set it. The record is an annotation of the configuration itself, so it is written, rolled back, backed up and
 * inherited together with the values.
 */
import { isDeepStrictEqual } from "node:util";
import {
    type Field,
    type FieldPath,
    annotationPath,
    isListEntry,
    listFields,
    readField,
    startsWithPath,
    withField,
} from "./config-fields";
import { type RawObject, isObject, objectOrEmpty, parseJsonObject, isStringArray } from "../raw-object";

/** Its value is JSON in base64, so that a search of k0s.yaml finds only the values that are in effect. */
const RECORD_PATH = annotationPath("pulumi-mke/replaced-values");

/** An absent value means that the field does not exist. */
export interface ReplacedValue {
    readonly path: FieldPath;
    readonly before?: unknown;
    readonly applied?: unknown;
}

export interface ReplacedValues {
    /** The control plane, or the standalone controller, whose `k0sConfig` has replaced the values. */
    readonly declarer: string;
    readonly values: readonly ReplacedValue[];
}

export interface ConfigEdit {
    readonly desired: RawObject | undefined;
    /** The `k0sConfig` of the last successful run. */
    readonly lastGood: RawObject | undefined;
    /** The `k0sConfig` of each update that has failed or was interrupted since. */
    readonly attempted: readonly (RawObject | undefined)[];
    /** See `ReplacedValues`. */
    readonly declarer: string;
    /** Do not record what `null` removes, because those values have broken the controller and must not return. */
    readonly isRepair?: boolean;
    /** Declared fields that keep their current values. */
    readonly untouched?: readonly FieldPath[];
}

export interface EditedConfig {
    readonly config: RawObject;
    /** The fields that the program has dropped, but that stay because their earlier values are not known. */
    readonly kept: readonly FieldPath[];
}

/** `fallback` supplies the value of a dropped field that has no record. */
export function applyEdit(current: RawObject, edit: ConfigEdit, fallback: RawObject): EditedConfig {
    const declared = listFields(edit.desired);
    const { values: recorded } = readReplacedValues(current);
    const dropped = recorded.filter(({ path }) => findByPath(declared, path) === undefined);
    const unrecorded = revertUnrecorded(restoreValues(current, dropped), edit, recorded, fallback);
    const lastDeclared = listFields(edit.lastGood);
    // If the program only wrote out another tool's chart, keep the record. A retry would otherwise uninstall the chart.
    const values = dropped.filter(
        ({ path, before, applied }) => isListEntry(path) && applied !== undefined && matches(before, applied),
    );
    let { config } = unrecorded;
    for (const { path, value } of declared) {
        const applied = value ?? undefined;
        const record = findByPath(recorded, path);
        const before = record === undefined ? readField(config, path) : record.before;
        const isFirstSet = findByPath(lastDeclared, path) === undefined;
        const isFinalRemoval = applied === undefined && (before === undefined || edit.isRepair === true);
        if ((record !== undefined || isFirstSet) && !isFinalRemoval) values.push({ path, before, applied });
        const isInEffect =
            record !== undefined &&
            isDeepStrictEqual(record.applied, applied) &&
            matches(readField(config, path), applied);
        const isUntouched = edit.untouched?.some((other) => isDeepStrictEqual(other, path)) === true;
        if (!isInEffect && !isUntouched) config = withField(config, path, applied);
    }
    return { config: withReplacedValues(config, { declarer: edit.declarer, values }), kept: unrecorded.kept };
}

/** Gives each field its earlier value, unless another tool has changed the field since. */
export function restoreValues(config: RawObject, values: readonly ReplacedValue[]): RawObject {
    return values
        .filter(({ path, applied }) => matches(readField(config, path), applied))
        .reduce((restored, { path, before }) => withField(restored, path, before), config);
}

/** Handles the dropped fields that were set at the bootstrap, or by a release that recorded nothing. */
function revertUnrecorded(
    current: RawObject,
    { desired, lastGood, attempted }: ConfigEdit,
    recorded: readonly ReplacedValue[],
    fallback: RawObject,
): EditedConfig {
    const accounted = [...recorded, ...listFields(desired)];
    const droppedFrom = (earlier: RawObject | undefined): Field[] =>
        listFields(earlier).filter(({ path }) => !accounted.some((field) => startsWithPath(path, field.path)));
    const fallbackAt = (path: FieldPath): unknown => readField(fallback, path) ?? undefined;
    const kept: FieldPath[] = [];
    let config = current;
    for (const { path, value } of droppedFrom(lastGood)) {
        if (!matches(readField(config, path), value)) continue;
        // An entry that is missing from a list that the program still declares is meant to go.
        const isRemovedEntry = isListEntry(path) && readField(desired, path.slice(0, -1)) !== undefined;
        config = withField(config, path, isRemovedEntry ? undefined : fallbackAt(path));
        if (path[0] === "spec" && matches(readField(config, path), value)) kept.push(path);
    }
    for (const { path, value } of attempted.flatMap(droppedFrom))
        if (matches(readField(config, path), value)) config = withField(config, path, fallbackAt(path));
    return { config, kept };
}

/** An entry may have further keys, because the API server adds defaults to those of the ClusterConfig object. */
function matches(actual: unknown, declared: unknown): boolean {
    return isDeepStrictEqual(actual, isObject(actual) && isObject(declared) ? { ...actual, ...declared } : declared);
}

function findByPath<T extends { readonly path: FieldPath }>(items: readonly T[], path: FieldPath): T | undefined {
    return items.find((item) => isDeepStrictEqual(item.path, path));
}

/** A record that cannot be parsed counts as none. */
export function readReplacedValues(config: RawObject): ReplacedValues {
    const annotation = readField(config, RECORD_PATH);
    const { declarer, values } = parseJsonObject(
        typeof annotation === "string" ? Buffer.from(annotation, "base64").toString() : undefined,
    );
    return {
        declarer: typeof declarer === "string" ? declarer : "",
        values: Array.isArray(values) ? values.filter(isReplacedValue) : [],
    };
}

function isReplacedValue(value: unknown): value is ReplacedValue {
    const { path } = objectOrEmpty(value);
    return isStringArray(path) && path[0] === "spec";
}

export function withReplacedValues(config: RawObject, record: ReplacedValues): RawObject {
    const values = record.values.filter(isReplacedValue);
    const encoded = Buffer.from(JSON.stringify({ ...record, values })).toString("base64");
    return withField(config, RECORD_PATH, values.length === 0 ? undefined : encoded);
}
