import { NODE_FIELDS } from "../inputs/schema";
import { anything, type Fields, type JsonSchema, list, map, object, objectSchema, text } from "../inputs/shape";
import { type Bag, isBag } from "../model/bag";
import type { NodeKind } from "../model/inputs";

const bag = map(anything, () => undefined);

/** The sections of `hosts.yaml`. What is in them is looked at with the nodes that come of it. */
export const HOSTS_FILE = object({
    cluster: { shape: bag },
    connection: { shape: bag },
    controllers: { shape: list(anything) },
    workers: { shape: list(anything) },
});

/** Inputs that a host of the file has from elsewhere, or that are for programs. */
const NOT_IN_FILES: ReadonlySet<string> = new Set(["cluster", "owner", "triggers"]);

/** JSON Schema (draft 7) of `hosts.yaml`, for editors. It lets more pass than the parser, never less. */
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
            controllers: { type: "array", items: hostSchema("controller") },
            workers: { type: "array", items: hostSchema("worker") },
        },
    }) as JsonSchema;
}

function hostSchema(kind: NodeKind): JsonSchema {
    // Workers have the inputs of controllers too, with the one value that means nothing.
    const fields: Fields = Object.fromEntries(
        Object.entries(NODE_FIELDS[kind]).filter(
            ([name, { shape }]) => !NOT_IN_FILES.has(name) && shape.schema !== undefined,
        ),
    );
    return { anyOf: [{ type: "string" }, objectSchema({ name: { shape: text() }, ...fields })] };
}

/** In a file each login may name the file of its key. */
function withKeyPaths(schema: unknown): unknown {
    if (Array.isArray(schema)) return schema.map(withKeyPaths);
    if (!isBag(schema)) return schema;
    const inner: Bag = Object.fromEntries(Object.entries(schema).map(([name, part]) => [name, withKeyPaths(part)]));
    return "privateKeyPassword" in inner ? { ...inner, keyPath: { type: "string" } } : inner;
}
