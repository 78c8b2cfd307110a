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
        const { status: code, reason, message } = this;
        const details = this.details === undefined ? {} : { details: this.details };
        const kind = { kind: "Status", apiVersion: "v1", metadata: {}, status: "Failure" };
        const content = { ...kind, message, reason, ...details, code };
        return { status: code, content };
    }
}

/** Returns undefined if the path names neither a built-in resource nor a custom resource of this cluster. */
export function parseTarget(cluster: SimCluster, path: string): ApiTarget | undefined {
    const parts = /^\/(?:api\/(v1)|apis\/([^/]+)\/([^/]+))\/(.+)$/.exec(path);
    if (parts === null) return undefined;
    const [, core, group = "", version = core ?? "", rest = ""] = parts;
    const segments = rest.split("/").map(decodeURIComponent);
    const namespaced = segments[0] === "namespaces" && segments.length > 2;
    const [plural = "", name, subresource] = namespaced ? segments.slice(2) : segments;
    const resource = resourceOf(cluster, group, version, plural);
    return resource && { resource, namespace: namespaced ? segments[1] : undefined, name, subresource };
}

export function resourceOf(cluster: SimCluster, group: string, version: string, plural: string): Resource | undefined {
    const isRequested = (resource: Resource): boolean =>
        resource.group === group && resource.version === version && resource.plural === plural;
    const known = Object.values(RESOURCES).find(isRequested);
    if (known !== undefined && !("custom" in known)) return known;
    const definition = cluster.store.get(RESOURCES.crds, `${plural}.${group}`);
    return definition && (known ?? customResource(definition, group, version, plural));
}

function customResource({ spec }: KubeObject, group: string, version: string, plural: string): Resource {
    const { kind = "" } = (spec?.["names"] ?? {}) as { kind?: string };
    return { group, version, plural, kind, namespaced: spec?.["scope"] === "Namespaced", custom: true };
}

type Matcher = (object: KubeObject) => boolean;
type Getter = (object: KubeObject) => unknown;

/** Compiles the query's label and field selectors. */
export function matcherOf(query: URLSearchParams): Matcher {
    const terms = [
        ...termsOf(query.get("labelSelector"), (key) => (object) => object.metadata.labels?.[key]),
        ...termsOf(query.get("fieldSelector"), fieldGetter),
    ];
    return (object) => terms.every((matches) => matches(object));
}

function termsOf(selector: string | null, getterOf: (key: string) => Getter): Matcher[] {
    return (selector?.match(/(?:\([^)]*\)|[^,])+/g) ?? []).map((term) => {
        const parts = /^(!?)([\w./-]+)(?:\s*(==?|!=| in | notin )\s*\(?([^()]*)\)?)?$/.exec(term.trim());
        if (parts === null) throw new StatusError(400, "BadRequest", `unable to parse requirement: ${term}`);
        const [, not, key = "", operator, list = ""] = parts;
        const valueOf = getterOf(key);
        if (operator === undefined) return (object) => (valueOf(object) === undefined) === (not === "!");
        const values: unknown[] = list.split(",").map((value) => value.trim());
        const isNegated = /!|not/.test(operator);
        return (object) => values.includes(valueOf(object)) !== isNegated;
    });
}

function fieldGetter(path: string): Getter {
    const steps = path.split(".");
    return (object) =>
        steps.reduce<unknown>((at, step) => (at as Record<string, unknown> | undefined)?.[step], object) ?? "";
}
