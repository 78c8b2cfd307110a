/** A stack's state, as `pulumi stack export` prints it. A secret is an object that holds its ciphertext. */
import { asArray, asString, isObject, objectOrEmpty, type RawObject, tryParseJson } from "../raw-object";

export interface StoredResource {
    readonly urn: string;
    readonly parent: string | undefined;
    /** URNs, including those of its provider, `deletedWith` and `replaceWith`. */
    readonly dependencies: readonly string[];
    /** By input, the URNs of the resources whose outputs it contains. */
    readonly propertyDependencies?: Readonly<Record<string, readonly string[]>>;
    readonly inputs: RawObject;
    readonly outputs: RawObject;
    readonly isComponent: boolean;
    /** The stack only reads it, as with `get` or a StackReference. */
    readonly isExternal: boolean;
    readonly protect: boolean;
    readonly retainOnDelete: boolean;
    /** Pulumi skips its delete if it also deletes the resource that `deletedWith` names. */
    readonly hasDeletedWith?: true;
    readonly hasReplaceWith?: true;
    /** Its replacement was created, and the next `up` deletes it. */
    readonly isPendingDelete: boolean;
    /** A delete-first replacement has deleted it, and has not created its successor. */
    readonly isPendingReplacement: boolean;
}

export interface StackState {
    readonly resources: readonly StoredResource[];
    /**
     * The creates that are running, or were running when the CLI was killed. They have no outputs. Pulumi keeps such an
     * entry until `pulumi refresh` clears it, even after another create of the resource has succeeded.
     */
    readonly pendingCreates: readonly StoredResource[];
}

export interface UnreadableState {
    /** The reason. */
    readonly unreadable: string;
}

export function parseStackExport(text: string): StackState | UnreadableState {
    const { deployment } = objectOrEmpty(tryParseJson(text));
    if (deployment === undefined) return { unreadable: "`pulumi stack export` printed no state" };
    const { resources, pending_operations: operations } = objectOrEmpty(deployment);
    return {
        resources: asArray(resources).map(toStoredResource),
        pendingCreates: asArray(operations)
            .map(objectOrEmpty)
            .filter(({ type }) => type === "creating")
            .map(({ resource }) => toStoredResource(resource)),
    };
}

export function toStoredResource(value: unknown): StoredResource {
    const resource = objectOrEmpty(value);
    return {
        urn: String(resource["urn"]),
        parent: asString(resource["parent"]),
        dependencies: [
            resource["dependencies"],
            Object.values(objectOrEmpty(resource["propertyDependencies"])),
            resource["deletedWith"],
            resource["replaceWith"],
            asString(resource["provider"])?.replace(/::[^:]*$/, ""),
        ]
            .flat(2)
            .filter((urn) => typeof urn === "string"),
        ...(isObject(resource["propertyDependencies"]) && {
            propertyDependencies: Object.fromEntries(
                Object.entries(resource["propertyDependencies"]).map(([input, urns]) => [
                    input,
                    asArray(urns).map(String),
                ]),
            ),
        }),
        isComponent: resource["custom"] !== true,
        isExternal: resource["external"] === true,
        inputs: objectOrEmpty(resource["inputs"]),
        outputs: objectOrEmpty(resource["outputs"]),
        protect: resource["protect"] === true,
        retainOnDelete: resource["retainOnDelete"] === true,
        ...(asString(resource["deletedWith"]) !== undefined && { hasDeletedWith: true }),
        ...(asArray(resource["replaceWith"]).length > 0 && { hasReplaceWith: true }),
        isPendingDelete: resource["delete"] === true,
        isPendingReplacement: resource["pendingReplacement"] === true,
    };
}

export function containsCiphertext(value: unknown): boolean {
    return isObject(value) || Array.isArray(value)
        ? "ciphertext" in value || Object.values(value).some(containsCiphertext)
        : false;
}
