import { RefusedError } from "../basics/errors";
import type { StackState, StoredResource } from "../model/program/stack-state";
import { isNodeUrn } from "../model/program/owner";
import { isObject, type RawObject, stringify } from "../model/raw-object";

/**
 * Converts stored outputs or inputs from one schema version to the next. The data is not validated, so a migration must
 * never throw. Inputs carry no version, so it must leave converted inputs unchanged. Fields that can only be read from
 * the host stay absent until the host is next probed.
 */
export type Migration = (outs: RawObject) => RawObject;

/**
 * The first entry migrates version 1 to 2, and so on. Add an entry if an input or output is renamed or changes its
 * meaning; a new field with a default needs none. Never remove an entry: a `delete` may read state that is years old.
 */
const MIGRATIONS: readonly Migration[] = [(outs) => withoutOptionalRestarts(withoutRetiredInputs(outs))];

/** A stored permission to lose data is dropped, and never converted: a rule would permit more than it did. */
function withoutRetiredInputs({ defaults: _, ...others }: RawObject): RawObject {
    if (!isObject(others["drain"])) return others;
    const { onFailure: _onFailure, deleteLocalData: _permission, recreateClaims: _mode, ...drain } = others["drain"];
    return { ...others, drain: { ...drain, ...(drain["protection"] === "standard" && { protection: "strict" }) } };
}

/** In version 1, a worker had to follow only the urgent revision. Catching up with the other would restart it. */
function withoutOptionalRestarts(outs: RawObject): RawObject {
    const { workerSettings: revision } = outs;
    return isObject(revision) ? { ...outs, workerSettings: { ...revision, any: revision["urgent"] } } : outs;
}

/** The current schema version, which is stored with the outputs. */
export const SCHEMA_VERSION = 1 + MIGRATIONS.length;

interface Versioned {
    readonly schemaVersion?: unknown;
}

/** Outputs without a `schemaVersion` have version 1. */
function schemaVersionOf({ schemaVersion }: Versioned): number {
    return typeof schemaVersion === "number" && schemaVersion >= 1 ? schemaVersion : 1;
}

/**
 * Stored inputs may be older than their outputs, because a refresh rewrites only the outputs. They reach `check` too,
 * under `ignoreChanges`. A program's own values never need this: the SDK rejects them in `requireCurrentInputs`, which
 * covers the names of all inputs and the fields of `drain`.
 */
export function migrateInputs(inputs: RawObject, migrations: readonly Migration[] = MIGRATIONS): RawObject {
    return migrations.reduce((migrated, migrate) => migrate(migrated), inputs);
}

/** Migrates outputs from their stored `schemaVersion`, and updates that field. */
export function migrateOutputs(outs: RawObject, migrations: readonly Migration[] = MIGRATIONS): RawObject {
    const version = schemaVersionOf(outs);
    const currentVersion = 1 + migrations.length;
    return version >= currentVersion
        ? outs
        : { ...migrateInputs(outs, migrations.slice(version - 1)), schemaVersion: currentVersion };
}

/** Migrates the nodes of a stack export, and leaves other resources alone. */
export function migrateStackState({ resources, pendingCreates }: StackState): StackState {
    const migrate = (resource: StoredResource): StoredResource => {
        const { urn, inputs, outputs } = resource;
        if (!isNodeUrn(urn)) return resource;
        // A pending create has no outputs.
        return {
            ...resource,
            inputs: migrateInputs(inputs),
            ...("role" in outputs && { outputs: migrateOutputs(outputs) }),
        };
    };
    return { resources: resources.map(migrate), pendingCreates: pendingCreates.map(migrate) };
}

/** Whether a later release wrote this state, in a schema that this release cannot interpret. */
export function hasNewerSchema(outs: Versioned): boolean {
    return schemaVersionOf(outs) > SCHEMA_VERSION;
}

/** Refuses state that a later version of this package wrote. */
export function assertSupportedSchema(outs: RawObject): void {
    if (!hasNewerSchema(outs)) return;
    throw new RefusedError({
        stage: "reading the state",
        host: stringify(outs["host"]),
        what:
            `it was written by a later version of pulumi-mke (schema version ${schemaVersionOf(outs)}, this version supports ` +
            `${SCHEMA_VERSION})`,
        advice: "Install at least the version of pulumi-mke that was used last.",
    });
}
