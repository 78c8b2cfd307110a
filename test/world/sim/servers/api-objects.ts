/** Implements get, list, create, update, patch, delete and eviction for the simulated Kubernetes API. */
import { randomUUID } from "node:crypto";
import { deleteClaim, deletePod } from "../apps/deletion";
import type { SimCluster } from "../k0s/cluster";
import { apiVersionOf, type KubeObject, RESOURCES } from "../model/store";
import { scaleOf } from "./api-discovery";
import { type ApiRequest, type ApiResponse, type ApiTarget, matcherOf, StatusError } from "./api-request";
import { historyOf } from "./api-watch";
import { applyPatch } from "./patch";

interface Preconditions {
    readonly uid?: string;
    readonly resourceVersion?: string;
}

interface DeleteOptions {
    readonly gracePeriodSeconds?: number;
    readonly preconditions?: Preconditions;
}

/** Reads and writes objects as kube-apiserver does. Throws StatusError. */
export function serveObjects(cluster: SimCluster, target: ApiTarget, request: ApiRequest): ApiResponse {
    const { resource, namespace, name, subresource } = target;
    if (name === undefined) {
        if (request.method === "GET") return list(cluster, target, request);
        if (request.method === "POST") return create(cluster, target, request.body as KubeObject);
        throw notAllowed(request);
    }
    if (request.method !== "GET") cluster.beforeWrite?.(resource);
    const object = cluster.store.get(resource, name, namespace);
    if (object === undefined) throw notFound(target);
    if (subresource === "eviction" && request.method === "POST") return evict(cluster, object, request);
    if (subresource === "scale") {
        const content = scaleOf(cluster, resource, object);
        if (content === undefined) throw notFound(target);
        if (request.method !== "GET") throw notAllowed(request);
        return { status: 200, content };
    }
    switch (request.method) {
        case "GET":
            return { status: 200, content: object };
        case "PUT":
            return write(cluster, target, object, request.body as KubeObject);
        case "PATCH":
            return write(cluster, target, object, patched(object, request));
        case "DELETE":
            return remove(cluster, target, object, deleteOptionsOf(request));
        default:
            throw notAllowed(request);
    }
}

/** The remaining items of paginated lists, by continue token. All pages of a list have the same resourceVersion. */
const paginatedLists = new WeakMap<SimCluster, Map<string, ListSnapshot>>();

interface ListSnapshot {
    readonly revision: string;
    readonly items: readonly KubeObject[];
}

function list(cluster: SimCluster, { resource, namespace }: ApiTarget, { query }: ApiRequest): ApiResponse {
    const snapshots = paginatedLists.get(cluster) ?? new Map<string, ListSnapshot>();
    paginatedLists.set(cluster, snapshots);
    const token = query.get("continue");
    const isWholeCollection = token === null && namespace === undefined && !query.has("fieldSelector");
    // Start recording changes, because the client may watch from the revision of this list.
    if (isWholeCollection) historyOf(cluster, resource);
    if (isWholeCollection && resource.plural === "nodes")
        nodeListings.set(cluster, (nodeListings.get(cluster) ?? 0) + 1);
    const found = token === null ? takeSnapshot(cluster, { resource, namespace }, query) : snapshots.get(token);
    if (found === undefined) {
        const message = "The provided continue parameter is too old to display a consistent list result.";
        throw new StatusError(410, "Expired", message);
    }
    const { revision, items } = found;
    const limit = Number(query.get("limit") ?? items.length);
    const metadata: { resourceVersion: string; continue?: string } = { resourceVersion: revision };
    if (limit < items.length) {
        metadata.continue = randomUUID();
        snapshots.set(metadata.continue, { revision, items: items.slice(limit) });
    }
    const kind = { apiVersion: apiVersionOf(resource), kind: `${resource.kind}List` };
    return { status: 200, content: { ...kind, metadata, items: items.slice(0, limit) } };
}

const nodeListings = new WeakMap<SimCluster, number>();

/** Returns the number of Node listings since the previous call. A paginated list counts once. */
export function takeNodeListings(cluster: SimCluster): number {
    const count = nodeListings.get(cluster) ?? 0;
    nodeListings.delete(cluster);
    return count;
}

function takeSnapshot(
    { store: current, staleCache: store = current }: SimCluster,
    { resource, namespace }: Pick<ApiTarget, "resource" | "namespace">,
    query: URLSearchParams,
): ListSnapshot {
    const nodeName = /^spec\.nodeName=([^,]+)$/.exec(query.get("fieldSelector") ?? "")?.[1];
    const isIndexed = resource === RESOURCES.pods && namespace === undefined && nodeName !== undefined;
    const matches = matcherOf(query);
    const items = isIndexed ? store.podsOn(nodeName).filter(matches) : store.list(resource, namespace, matches);
    return { revision: String(store.currentRevision), items };
}

function create(cluster: SimCluster, { resource, namespace }: ApiTarget, object: KubeObject): ApiResponse {
    const { uid: _, ...given } = object.metadata;
    const { name } = given;
    if (cluster.store.get(resource, name, namespace) !== undefined) {
        throw new StatusError(409, "AlreadyExists", `${resource.plural} "${name}" already exists`);
    }
    const metadata = { ...given, ...(namespace !== undefined && { namespace }) };
    return { status: 201, content: cluster.store.create(resource, { ...object, metadata }) };
}

function write(cluster: SimCluster, target: ApiTarget, before: KubeObject, after: KubeObject): ApiResponse {
    const { resource, name = "", subresource } = target;
    const { uid, resourceVersion } = after.metadata;
    if (uid !== undefined && uid !== before.metadata.uid) {
        const what = `${resource.plural} "${name}"`;
        if (resource.custom !== true) throw conflict(target, `Precondition failed: UID in object meta: ${uid}`);
        throw new StatusError(
            422,
            "Invalid",
            `${what} is invalid: metadata.uid: Invalid value: "${uid}": field is immutable`,
        );
    }
    if (resourceVersion !== undefined && resourceVersion !== before.metadata.resourceVersion) {
        throw conflict(
            target,
            "the object has been modified; please apply your changes to the latest version and try again",
        );
    }
    const content =
        subresource === "status"
            ? { ...structuredClone(before), status: after.status ?? {} }
            : { ...after, ...(hasStatusSubresource(target) && before.status && { status: before.status }) };
    cluster.admission?.(resource, before, content);
    return { status: 200, content: cluster.store.replace(resource, before, content) };
}

/** Applies the request's patch. The resourceVersion is a precondition only if the patch specifies it. */
function patched(object: KubeObject, { contentType, body }: ApiRequest): KubeObject {
    try {
        const result = applyPatch(contentType, object, body) as KubeObject;
        return result;
    } catch (error) {
        throw new StatusError(422, "Invalid", (error as Error).message);
    }
}

/** Like kube-apiserver, reads the options from the query only if the request has no body. */
function deleteOptionsOf({ body, query }: ApiRequest): DeleteOptions {
    if (body !== undefined) return body as DeleteOptions;
    const gracePeriod = query.get("gracePeriodSeconds");
    return gracePeriod === null ? {} : { gracePeriodSeconds: Number(gracePeriod) };
}

function remove(cluster: SimCluster, target: ApiTarget, object: KubeObject, options: DeleteOptions): ApiResponse {
    const { uid, resourceVersion } = options.preconditions ?? {};
    if (uid !== undefined && uid !== object.metadata.uid) {
        throw conflict(
            target,
            `Precondition failed: UID in precondition: ${uid}, UID in object meta: ${object.metadata.uid}`,
        );
    }
    if (resourceVersion !== undefined && resourceVersion !== object.metadata.resourceVersion) {
        throw conflict(target, `Precondition failed: ResourceVersion in precondition: ${resourceVersion}`);
    }
    if (target.resource === RESOURCES.pods) deletePod(cluster, object, options.gracePeriodSeconds);
    else if (target.resource === RESOURCES.claims) deleteClaim(cluster, object);
    else cluster.store.delete(target.resource, object.metadata.name, object.metadata.namespace);
    return { status: 200, content: { kind: "Status", apiVersion: "v1", metadata: {}, status: "Success" } };
}

/**
 * Responds with 429 if a disruption budget blocks the eviction. Otherwise a running kubelet removes the pod after its
 * grace period.
 */
function evict(cluster: SimCluster, pod: KubeObject, { body }: ApiRequest): ApiResponse {
    const { deleteOptions } = body as { deleteOptions?: DeleteOptions };
    const { uid } = deleteOptions?.preconditions ?? {};
    const { name } = pod.metadata;
    if (uid !== undefined && uid !== pod.metadata.uid)
        throw new StatusError(409, "Conflict", `pod ${name} is another one`);
    const found = cluster.apps.find(pod);
    const budget =
        pod.metadata.annotations?.[BUDGET_ANNOTATION] === undefined
            ? found?.app.evictionRefusal(found.pod)
            : `The disruption budget ${name} needs 1 healthy pods and has 1 currently`;
    if (budget !== undefined) {
        const message = "Cannot evict pod as it would violate the pod's disruption budget.";
        throw new StatusError(429, "TooManyRequests", message, {
            causes: [{ reason: "DisruptionBudget", message: budget }],
        });
    }
    const webhook = pod.metadata.annotations?.[WEBHOOK_ANNOTATION];
    if (webhook !== undefined) {
        const message = `Internal error occurred: failed calling webhook "${webhook}": connect: connection refused`;
        throw new StatusError(500, "InternalError", message);
    }
    deletePod(cluster, pod, deleteOptions?.gracePeriodSeconds);
    return { status: 201, content: { kind: "Status", apiVersion: "v1", metadata: {}, status: "Success" } };
}

/** A pod annotation that names an unreachable admission webhook, which fails every eviction of the pod. */
export const WEBHOOK_ANNOTATION = "simulation/failing-webhook";

/** A pod annotation that simulates a disruption budget which blocks every eviction of the pod. */
export const BUDGET_ANNOTATION = "simulation/disruption-budget";

function hasStatusSubresource({ resource }: ApiTarget): boolean {
    return resource === RESOURCES.nodes || resource === RESOURCES.pods || resource.custom === true;
}

function notFound({ resource, name }: ApiTarget): StatusError {
    const group = resource.group === "" ? "" : `.${resource.group}`;
    return new StatusError(404, "NotFound", `${resource.plural}${group} "${name}" not found`);
}

function conflict({ resource, name }: ApiTarget, why: string): StatusError {
    return new StatusError(409, "Conflict", `Operation cannot be fulfilled on ${resource.plural} "${name}": ${why}`);
}

function notAllowed({ method }: ApiRequest): StatusError {
    return new StatusError(405, "MethodNotAllowed", `the server does not allow ${method} here`);
}
