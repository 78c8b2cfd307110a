/** Serves API discovery and the `scale` subresource for the simulated Kubernetes API. */
import type { SimCluster } from "../k0s/cluster";
import { type KubeObject, type Resource, RESOURCES } from "../model/store";
import { type ApiResponse, resourceOf, valueAt } from "./api-request";

/** The JSON paths of the replica counts, such as `.spec.replicas`. */
interface ScalePaths {
    readonly specReplicasPath: string;
    readonly statusReplicasPath: string;
}

const SCALABLE: readonly Resource[] = [RESOURCES.deployments, RESOURCES.replicaSets, RESOURCES.statefulSets];

/** Lists the resources of the group version in the path. Returns undefined if the cluster does not serve that version. */
export function discover(cluster: SimCluster, path: string): ApiResponse | undefined {
    if (path === "/apis") return { status: 200, content: { kind: "APIGroupList", groups: listGroups(cluster) } };
    const [, group = "", version] = /^\/(?:api|apis\/([^/]+))\/([^/]+)\/?$/.exec(path) ?? [];
    if (version === undefined) return undefined;
    const customPlurals = cluster.store.list(RESOURCES.crds).map(({ metadata }) => metadata.name.replace(/\..*/, ""));
    const plurals = new Set([...Object.values(RESOURCES).map(({ plural }) => plural), ...customPlurals]);
    const resources = [...plurals]
        .flatMap((plural) => resourceOf(cluster, group, version, plural) ?? [])
        .flatMap((resource) => discoveryEntries(cluster, resource));
    if (resources.length === 0) return undefined;
    const groupVersion = group === "" ? version : `${group}/${version}`;
    return { status: 200, content: { kind: "APIResourceList", apiVersion: "v1", groupVersion, resources } };
}

function listGroups({ store }: SimCluster): object[] {
    const custom = store.list(RESOURCES.crds).flatMap(({ spec = {} }) => {
        const { group = "", versions = [] } = spec as { group?: string; versions?: { name: string }[] };
        return versions.map(({ name }) => ({ group, version: name }));
    });
    const served = [...Object.values(RESOURCES), ...custom].filter(({ group }) => group !== "");
    return [...new Set(served.map(({ group }) => group))].map((name) => {
        const versions = new Set(served.filter(({ group }) => group === name).map(({ version }) => version));
        return { name, versions: [...versions].map((version) => ({ groupVersion: `${name}/${version}`, version })) };
    });
}

/** Describes a resource and its subresources. As in Kubernetes, `status` has the same kind as its resource. */
function discoveryEntries(cluster: SimCluster, resource: Resource): object[] {
    const { plural, kind, namespaced } = resource;
    const subresource = { singularName: "", namespaced, verbs: ["get", "patch", "update"] };
    const verbs = ["create", "delete", "deletecollection", "get", "list", "patch", "update", "watch"];
    const isScalable = scalePathsOf(cluster, resource) !== undefined;
    const entries: object[] = [{ name: plural, singularName: kind.toLowerCase(), namespaced, kind, verbs }];
    if (isScalable)
        entries.push({ ...subresource, name: `${plural}/scale`, group: "autoscaling", version: "v1", kind: "Scale" });
    if (isScalable || resource.custom) entries.push({ ...subresource, name: `${plural}/status`, kind });
    return entries;
}

/** Returns undefined if the resource has no `scale` subresource. The API omits a `spec.replicas` of 0. */
export function scaleOf(cluster: SimCluster, resource: Resource, object: KubeObject): object | undefined {
    const paths = scalePathsOf(cluster, resource);
    if (paths === undefined) return undefined;
    const countAt = (jsonPath: string) => valueAt(object, jsonPath.split(".").slice(1)) ?? 0;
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
    const definition = store.get(RESOURCES.crds, `${resource.plural}.${resource.group}`);
    const versions = (definition?.spec?.["versions"] ?? []) as {
        name: string;
        subresources?: { scale?: ScalePaths };
    }[];
    return versions.find(({ name }) => name === resource.version)?.subresources?.scale;
}
