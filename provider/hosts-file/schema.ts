import { NODE_FIELDS } from "../inputs/schema";
import { anything, type Fields, type JsonSchema, list, map, object, objectSchema, text } from "../inputs/shape";
import { type RawObject, isObject } from "../model/raw-object";
import type { NodeKind } from "../model/inputs";

const anyMap = map(anything, () => undefined);

/** The top-level sections of `hosts.yaml`. Their content is validated later, as the inputs of each node. */
export const HOSTS_FILE_SHAPE = object({
    cluster: { shape: anyMap },
    connection: { shape: anyMap },
    controllers: { shape: list(anything) },
    workers: { shape: list(anything) },
});

/** Inputs that a host entry does not offer: `cluster` and `owner` are filled in, and `triggers` is for programs. */
const EXCLUDED_INPUTS: ReadonlySet<string> = new Set(["cluster", "owner", "triggers"]);

/**
 * JSON Schema (draft 7) of `hosts.yaml`, for editors. It may accept a file that the parser rejects, but never the
 * reverse.
 */
export function hostsSchema(): JsonSchema {
    const { connection, cluster } = NODE_FIELDS.controller;
    const { required: _, ...clusterSchema } = cluster?.shape.schema ?? {};
    return withKeyPaths({
        $schema: "http://json-schema.org/draft-07/schema#",
        title: "pulumi-mke hosts.yaml",
        type: "object",
        additionalProperties: false,
        properties: {
            cluster: clusterSchema,
            connection: connection?.shape.schema ?? {},
            controllers: { type: "array", items: hostEntrySchema("controller") },
            workers: { type: "array", items: hostEntrySchema("worker") },
        },
    }) as JsonSchema;
}

function hostEntrySchema(kind: NodeKind): JsonSchema {
    // An input without a schema does not apply to this kind of node, such as `backup` on a worker.
    const fields: Fields = Object.fromEntries(
        Object.entries(NODE_FIELDS[kind]).filter(
            ([name, { shape }]) => !EXCLUDED_INPUTS.has(name) && shape.schema !== undefined,
        ),
    );
    return { anyOf: [{ type: "string" }, objectSchema({ name: { shape: text() }, ...fields })] };
}

/** Adds `keyPath` to every SSH connection in the schema: a hosts file may refer to a private key by its path. */
function withKeyPaths(schema: unknown): unknown {
    if (Array.isArray(schema)) return schema.map(withKeyPaths);
    if (!isObject(schema)) return schema;
    const updatedSchema: RawObject = Object.fromEntries(
        Object.entries(schema).map(([name, part]) => [name, withKeyPaths(part)]),
    );
    return "privateKeyPassword" in updatedSchema ? { ...updatedSchema, keyPath: { type: "string" } } : updatedSchema;
}
