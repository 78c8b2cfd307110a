/** Serves API discovery and the `scale` subresource for the simulated Kubernetes API. */
import type { SimCluster } from "../k0s/cluster";
import { type KubeObject, type Resource, RESOURCES } from "../model/store";
import { type ApiResponse, resourceOf } from "./api-request";

interface ScalePaths {
    readonly specReplicasPath: string;
    readonly statusReplicasPath: string;
}

const SCALABLE: readonly Resource[] = [RESOURCES.deployments, RESOURCES.replicaSets, RESOURCES.statefulSets];

/**
 * Returns the resource list of the group version in the path, or undefined if the cluster does not serve that version.
 */
export function discover(cluster: SimCluster, path: string): ApiResponse | undefined {
    const [, group = "", version] = /^\/(?:api|apis\/([^/]+))\/([^/]+)\/?$/.exec(path) ?? [];
    if (version === undefined) return undefined;
    const defined = cluster.store.list(RESOURCES.crds).map(({ metadata }) => metadata.name.replace(/\..*/, ""));
    const plurals = new Set([...Object.values(RESOURCES).map(({ plural }) => plural), ...defined]);
    const resources = [...plurals]
        .flatMap((plural) => resourceOf(cluster, group, version, plural) ?? [])
        .flatMap((resource) => entriesOf(cluster, resource));
    if (resources.length === 0) return undefined;
    const groupVersion = group === "" ? version : `${group}/${version}`;
    return { status: 200, content: { kind: "APIResourceList", apiVersion: "v1", groupVersion, resources } };
}

/** A `status` subresource has the kind of its resource, so the kind alone does not identify an entry. */
function entriesOf(cluster: SimCluster, resource: Resource): object[] {
    const { plural, kind, namespaced } = resource;
    const subresource = { singularName: "", namespaced, verbs: ["get", "patch", "update"] };
    const verbs = ["create", "delete", "deletecollection", "get", "list", "patch", "update", "watch"];
    const isScalable = scalePathsOf(cluster, resource) !== undefined;
    const scale = { ...subresource, name: `${plural}/scale`, group: "autoscaling", version: "v1", kind: "Scale" };
    return [
        { name: plural, singularName: kind.toLowerCase(), namespaced, kind, verbs },
        ...(isScalable ? [scale] : []),
        ...(isScalable || resource.custom ? [{ ...subresource, name: `${plural}/status`, kind }] : []),
    ];
}

/** Returns undefined if the resource has no `scale` subresource. The API omits a `spec.replicas` of 0. */
export function scaleOf(cluster: SimCluster, resource: Resource, object: KubeObject): object | undefined {
    const paths = scalePathsOf(cluster, resource);
    if (paths === undefined) return undefined;
    const countAt = (path: string): unknown =>
        path
            .split(".")
            .slice(1)
            .reduce<unknown>((at, step) => (at as Record<string, unknown> | undefined)?.[step], object) ?? 0;
    const { name, namespace, uid, resourceVersion, creationTimestamp } = object.metadata;
    const replicas = countAt(paths.specReplicasPath);
    return {
        kind: "Scale",
        apiVersion: "autoscaling/v1",
        metadata: { name, namespace, uid, resourceVersion, creationTimestamp },
        spec: replicas === 0 ? {} : { replicas },
        status: { replicas: countAt(paths.statusReplicasPath) },
    };
}

function scalePathsOf({ store }: SimCluster, resource: Resource): ScalePaths | undefined {
    if (SCALABLE.includes(resource))
        return { specReplicasPath: ".spec.replicas", statusReplicasPath: ".status.replicas" };
    const versions = store.get(RESOURCES.crds, `${resource.plural}.${resource.group}`)?.spec?.["versions"] as
        readonly { readonly name: string; readonly subresources?: { readonly scale?: ScalePaths } }[] | undefined;
    return versions?.find(({ name }) => name === resource.version)?.subresources?.scale;
}
