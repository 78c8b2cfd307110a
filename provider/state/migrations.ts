import { RefusedError } from "../basics/errors";
import { type RawObject, stringify } from "../model/raw-object";

/**
 * Converts stored outputs or inputs from one schema version to the next. The data is not validated, so a migration must
 * never throw, and must leave already converted data unchanged. Fields that can only be read from the host stay absent
 * until the host is next probed.
 */
export type Migration = (outs: RawObject) => RawObject;

/**
 * The first entry migrates version 1 to 2, and so on. Add an entry if an input or output is renamed or changes its
 * meaning; a new field with a default needs none. Never remove an entry: a `delete` may read state that is years old.
 */
const MIGRATIONS: readonly Migration[] = [];

/** The current schema version, which is stored with the outputs. */
export const SCHEMA_VERSION = 1 + MIGRATIONS.length;

interface Versioned {
    readonly schemaVersion?: unknown;
}

/** Outputs without a `schemaVersion` have version 1. */
export function schemaVersionOf({ schemaVersion }: Versioned): number {
    return typeof schemaVersion === "number" && schemaVersion >= 1 ? schemaVersion : 1;
}

/**
 * Migrates inputs or outputs from `version` to the current schema. Inputs have the version of the outputs stored with
 * them.
 */
export function applyMigrations(
    properties: RawObject,
    version: number,
    migrations: readonly Migration[] = MIGRATIONS,
): RawObject {
    return migrations.slice(version - 1).reduce((outs, migrate) => migrate(outs), properties);
}

/** Migrates outputs from their stored `schemaVersion`, and updates that field. */
export function migrateOutputs(outs: RawObject, migrations: readonly Migration[] = MIGRATIONS): RawObject {
    const version = schemaVersionOf(outs);
    const currentVersion = 1 + migrations.length;
    return version >= currentVersion
        ? outs
        : { ...applyMigrations(outs, version, migrations), schemaVersion: currentVersion };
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
