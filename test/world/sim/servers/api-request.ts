/** Request and response types of the simulated Kubernetes API, and parsers for paths and selectors. */
import type { SimCluster } from "../k0s/cluster";
import { type KubeObject, type Resource, RESOURCES } from "../model/store";

export interface ApiRequest {
    readonly method: string;
    readonly path: string;
    readonly query: URLSearchParams;
    readonly contentType: string;
    readonly body: unknown;
}

export interface ApiResponse {
    readonly status: number;
    /** JSON, or plain text. */
    readonly content: object | string;
}

/** The collection, object or subresource that a request's path identifies. */
export interface ApiTarget {
    readonly resource: Resource;
    readonly namespace: string | undefined;
    readonly name: string | undefined;
    readonly subresource: string | undefined;
}

/** An error that the API server returns as a `Status` object. */
export class StatusError extends Error {
    constructor(
        readonly status: number,
        readonly reason: string,
        message: string,
        /** The `details` field of the `Status` object. */
        private readonly details?: object,
    ) {
        super(message);
    }

    get response(): ApiResponse {
        const { status: code, reason, message, details } = this;
        return { status: code, content: { ...statusObject("Failure"), message, reason, details, code } };
    }
}

export function statusObject(status: "Success" | "Failure"): object {
    return { kind: "Status", apiVersion: "v1", metadata: {}, status };
}

/** Returns undefined if the path names neither a built-in resource nor a custom resource of this cluster. */
export function parseTarget(cluster: SimCluster, path: string): ApiTarget | undefined {
    const [, group = "", version, resourcePath = ""] = /^\/(?:api|apis\/([^/]+))\/([^/]+)\/(.+)$/.exec(path) ?? [];
    if (version === undefined) return undefined;
    const segments = resourcePath.split("/").map(decodeURIComponent);
    const isNamespaced = segments[0] === "namespaces" && segments.length > 2;
    const [plural = "", name, subresource] = isNamespaced ? segments.slice(2) : segments;
    const resource = resourceOf(cluster, group, version, plural);
    return resource && { resource, namespace: isNamespaced ? segments[1] : undefined, name, subresource };
}

/** A custom resource is served only while its CustomResourceDefinition exists. */
export function resourceOf(cluster: SimCluster, group: string, version: string, plural: string): Resource | undefined {
    const predefined = Object.values(RESOURCES).find(
        (resource) => resource.group === group && resource.version === version && resource.plural === plural,
    );
    if (predefined !== undefined && !("custom" in predefined)) return predefined;
    const definition = cluster.store.get(RESOURCES.crds, `${plural}.${group}`);
    if (definition === undefined) return undefined;
    const { names, scope } = (definition.spec ?? {}) as { names?: { kind?: string }; scope?: string };
    const namespaced = scope === "Namespaced";
    return predefined ?? { group, version, plural, kind: names?.kind ?? "", namespaced, custom: true };
}

type Matcher = (object: KubeObject) => boolean;

/** Matches one requirement of a selector: `key`, `!key`, `key=value`, `key!=value`, `key in (a,b)` or `key notin (a,b)`. */
const REQUIREMENT = /^(!?)([\w./-]+)(?:\s*(==?|!=| in | notin )\s*\(?([^()]*)\)?)?$/;

/** Compiles the query's label and field selectors. */
export function matcherOf(query: URLSearchParams): Matcher {
    const requirements = [
        ...parseSelector(query.get("labelSelector"), (object, key) => object.metadata.labels?.[key]),
        ...parseSelector(query.get("fieldSelector"), (object, key) => valueAt(object, key.split(".")) ?? ""),
    ];
    return (object) => requirements.every((matches) => matches(object));
}

function parseSelector(selector: string | null, valueOf: (object: KubeObject, key: string) => unknown): Matcher[] {
    // Commas separate the requirements, except inside parentheses.
    const requirements = selector?.match(/(?:\([^)]*\)|[^,])+/g) ?? [];
    return requirements.map((requirement) => {
        const [, negation, key, operator, valueList = ""] = REQUIREMENT.exec(requirement.trim()) ?? [];
        if (key === undefined) throw new StatusError(400, "BadRequest", `unable to parse requirement: ${requirement}`);
        if (operator === undefined) return (object) => (valueOf(object, key) === undefined) === (negation === "!");
        const values: unknown[] = valueList.split(",").map((value) => value.trim());
        const isNegated = operator === "!=" || operator === " notin ";
        return (object) => values.includes(valueOf(object, key)) !== isNegated;
    });
}

/** Returns a nested field, or undefined if any key on the way is missing. */
export function valueAt(object: unknown, keys: readonly string[]): unknown {
    return keys.reduce((parent, key) => (parent as Record<string, unknown> | undefined)?.[key], object);
}
