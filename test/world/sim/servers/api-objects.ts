/** Implements get, list, create, update, patch, delete and eviction for the simulated Kubernetes API. */
import { randomUUID } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import { deleteClaim, deletePod, deleteVolume } from "../apps/deletion";
import type { SimCluster } from "../k0s/cluster";
import { apiVersionOf, type KubeObject, RESOURCES } from "../model/store";
import { scaleOf } from "./api-discovery";
import { type ApiRequest, type ApiResponse, type ApiTarget, matcherOf, StatusError, statusObject } from "./api-request";
import { watchHistoryOf } from "./api-watch";
import { applyPatch } from "./patch";

/** A pod annotation that names an unreachable admission webhook, which fails every eviction of the pod. */
export const WEBHOOK_ANNOTATION = "simulation/failing-webhook";
/** A pod annotation that simulates a disruption budget which blocks every eviction of the pod. */
export const BUDGET_ANNOTATION = "simulation/disruption-budget";

interface DeleteOptions {
    readonly gracePeriodSeconds?: number;
    readonly preconditions?: { readonly uid?: string; readonly resourceVersion?: string };
}

/** The remaining items of a paginated list. All pages of a list have the same resourceVersion. */
interface ListSnapshot {
    readonly resourceVersion: string;
    readonly items: readonly KubeObject[];
}

const snapshotsByContinueToken = new WeakMap<SimCluster, Map<string, ListSnapshot>>();
const nodeListCounts = new WeakMap<SimCluster, number>();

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
            return update(cluster, target, object, request.body as KubeObject);
        case "PATCH":
            return update(cluster, target, object, patched(object, request));
        case "DELETE":
            return remove(cluster, target, object, deleteOptionsOf(request));
        default:
            throw notAllowed(request);
    }
}

function list(cluster: SimCluster, target: ApiTarget, { query }: ApiRequest): ApiResponse {
    const { resource } = target;
    const snapshots = snapshotsByContinueToken.get(cluster) ?? new Map<string, ListSnapshot>();
    snapshotsByContinueToken.set(cluster, snapshots);
    const token = query.get("continue");
    if (token === null && !query.has("fieldSelector") && !query.has("labelSelector")) {
        // Start recording changes, because the client may watch the whole collection from the revision of this list.
        watchHistoryOf(cluster, resource);
        if (resource.plural === "nodes") nodeListCounts.set(cluster, (nodeListCounts.get(cluster) ?? 0) + 1);
    }
    const snapshot = token === null ? takeSnapshot(cluster, target, query) : snapshots.get(token);
    if (snapshot === undefined) {
        const message = "The provided continue parameter is too old to display a consistent list result.";
        throw new StatusError(410, "Expired", message);
    }
    const { resourceVersion, items } = snapshot;
    const limit = Number(query.get("limit") ?? items.length);
    const nextToken = limit < items.length ? randomUUID() : undefined;
    if (nextToken !== undefined) snapshots.set(nextToken, { resourceVersion, items: items.slice(limit) });
    const typeMeta = { apiVersion: apiVersionOf(resource), kind: `${resource.kind}List` };
    const metadata = { resourceVersion, continue: nextToken };
    return { status: 200, content: { ...typeMeta, metadata, items: items.slice(0, limit) } };
}

/** Returns the number of Node listings since the previous call. A paginated list counts once. */
export function takeNodeListings(cluster: SimCluster): number {
    const count = nodeListCounts.get(cluster) ?? 0;
    nodeListCounts.delete(cluster);
    return count;
}

function takeSnapshot(cluster: SimCluster, { resource, namespace }: ApiTarget, query: URLSearchParams): ListSnapshot {
    const store = cluster.staleCache ?? cluster.store;
    const nodeName = /^spec\.nodeName=([^,]+)$/.exec(query.get("fieldSelector") ?? "")?.[1];
    const usesNodeIndex = resource === RESOURCES.pods && namespace === undefined && nodeName !== undefined;
    const matches = matcherOf(query);
    const items = usesNodeIndex ? store.podsOn(nodeName).filter(matches) : store.list(resource, namespace, matches);
    return { resourceVersion: String(store.currentRevision), items };
}

function create({ store }: SimCluster, { resource, namespace }: ApiTarget, object: KubeObject): ApiResponse {
    const { uid: _ignoredUid, ...metadata } = object.metadata;
    if (store.get(resource, metadata.name, namespace) !== undefined)
        throw new StatusError(409, "AlreadyExists", `${resource.plural} "${metadata.name}" already exists`);
    if (namespace !== undefined) metadata.namespace = namespace;
    const isStorage = resource === RESOURCES.volumes || resource === RESOURCES.claims;
    return {
        status: 201,
        content: store.create(resource, { ...object, metadata, ...(isStorage && { status: { phase: "Pending" } }) }),
    };
}

function update(cluster: SimCluster, target: ApiTarget, before: KubeObject, after: KubeObject): ApiResponse {
    const { resource, name, subresource } = target;
    const { uid, resourceVersion } = after.metadata;
    if (uid !== undefined && uid !== before.metadata.uid) {
        if (resource.custom !== true) throw conflict(target, `Precondition failed: UID in object meta: ${uid}`);
        const cause = `metadata.uid: Invalid value: "${uid}": field is immutable`;
        throw new StatusError(422, "Invalid", `${resource.plural} "${name}" is invalid: ${cause}`);
    }
    if (resourceVersion !== undefined && resourceVersion !== before.metadata.resourceVersion) {
        const cause = "the object has been modified; please apply your changes to the latest version and try again";
        throw conflict(target, cause);
    }
    // A write to the `status` subresource changes only the status, and a write to the object changes everything else.
    const hasStatusSubresource = resource === RESOURCES.nodes || resource === RESOURCES.pods || resource.custom;
    let content = after;
    if (subresource === "status") content = { ...structuredClone(before), status: after.status ?? {} };
    else if (hasStatusSubresource && before.status) content = { ...after, status: before.status };
    if (resource === RESOURCES.volumes) {
        if (!isDeepStrictEqual(before.spec?.["nodeAffinity"], after.spec?.["nodeAffinity"]))
            throw new StatusError(422, "Invalid", "nodeAffinity: field is immutable");
        if (before.metadata.deletionTimestamp !== undefined && !after.metadata.finalizers?.length) {
            deleteVolume(cluster, after);
            return { status: 200, content: after };
        }
    }
    cluster.admission?.(resource, before, content);
    return { status: 200, content: cluster.store.replace(resource, before, content) };
}

/** Applies the request's patch. The resourceVersion is a precondition only if the patch specifies it. */
function patched(object: KubeObject, { contentType, body }: ApiRequest): KubeObject {
    try {
        return applyPatch(contentType, object, body) as KubeObject;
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
    const { metadata } = object;
    if (uid !== undefined && uid !== metadata.uid)
        throw conflict(target, `Precondition failed: UID in precondition: ${uid}, UID in object meta: ${metadata.uid}`);
    if (resourceVersion !== undefined && resourceVersion !== metadata.resourceVersion)
        throw conflict(target, `Precondition failed: ResourceVersion in precondition: ${resourceVersion}`);
    if (target.resource === RESOURCES.pods) deletePod(cluster, object, options.gracePeriodSeconds);
    else if (target.resource === RESOURCES.claims) deleteClaim(cluster, object);
    else if (target.resource === RESOURCES.volumes) deleteVolume(cluster, object);
    else if (target.resource.kind === "Chart" && metadata.finalizers?.length)
        metadata.deletionTimestamp = new Date().toISOString();
    else cluster.store.delete(target.resource, metadata.name, metadata.namespace);
    return { status: 200, content: statusObject("Success") };
}

/** Deletes the pod gracefully, unless a disruption budget or a failing webhook blocks the eviction. */
function evict(cluster: SimCluster, pod: KubeObject, { body }: ApiRequest): ApiResponse {
    const { deleteOptions } = body as { deleteOptions?: DeleteOptions };
    const { name, uid, annotations = {} } = pod.metadata;
    const expectedUid = deleteOptions?.preconditions?.uid ?? uid;
    if (expectedUid !== uid) throw new StatusError(409, "Conflict", `pod ${name} has a different UID`);
    const managed = cluster.apps.find(pod);
    const budgetRefusal =
        annotations[BUDGET_ANNOTATION] === undefined
            ? managed?.app.evictionRefusal(managed.pod)
            : `The disruption budget ${name} needs 1 healthy pods and has 1 currently`;
    if (budgetRefusal !== undefined) {
        const message = "Cannot evict pod as it would violate the pod's disruption budget.";
        const causes = [{ reason: "DisruptionBudget", message: budgetRefusal }];
        throw new StatusError(429, "TooManyRequests", message, { causes });
    }
    const webhook = annotations[WEBHOOK_ANNOTATION];
    if (webhook !== undefined) {
        const message = `Internal error occurred: failed calling webhook "${webhook}": connect: connection refused`;
        throw new StatusError(500, "InternalError", message);
    }
    deletePod(cluster, pod, deleteOptions?.gracePeriodSeconds);
    return { status: 201, content: statusObject("Success") };
}

function notFound({ resource, name }: ApiTarget): StatusError {
    const group = resource.group === "" ? "" : `.${resource.group}`;
    return new StatusError(404, "NotFound", `${resource.plural}${group} "${name}" not found`);
}

function conflict({ resource, name }: ApiTarget, cause: string): StatusError {
    return new StatusError(409, "Conflict", `Operation cannot be fulfilled on ${resource.plural} "${name}": ${cause}`);
}

function notAllowed({ method }: ApiRequest): StatusError {
    return new StatusError(405, "MethodNotAllowed", `the server does not allow ${method} here`);
}
