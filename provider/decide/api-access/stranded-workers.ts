/**
 * Finds the workers that a controller's removal would cut off from the Kubernetes API ("strand"; safety.md 20).
 *
 * A kubelet keeps the API server URL that it joined with. If w1 joined through c1's address, removing c1 strands w1,
 * even if c2 is healthy or a load balancer was configured later.
 */
import { isIP } from "node:net";
import type { ClusterFacts, NodeObject } from "../../model/cluster";
import type { HostFacts } from "../../model/host";
import type { Role } from "../../model/inputs";
import {
    controllerAddresses,
    normalizeAddress,
    haveCommonAddress,
    isLoopback,
    serverOfUrl,
} from "../../model/addresses";
import { omitUndefined } from "../../basics/omit-undefined";
import { API_SERVER_ANNOTATION } from "../host/names";
import { isWorker, nodesThatCount } from "../health/other-nodes";

/** How workers reach the API, as the cluster is configured. */
export interface ApiAccess {
    /**
     * - `external`: through `spec.api.externalAddress`, normally a load balancer.
     * - `node-local`: through k0s's node-local load balancer, a proxy on each worker's loopback address.
     * - `controllers` (default): directly through one controller.
     */
    readonly apiAccess?: "external" | "node-local" | "controllers";
    /** Host of the external address. */
    readonly externalAddress?: string;
}

export interface StrandedWorker {
    readonly node: NodeObject;
    readonly reason: string;
}

/**
 * Returns each worker that the controller's removal would strand, or whose API server is unknown.
 *
 * `leavingAddresses` are all addresses that the controller has now. They may include a floating IP, which would move to
 * another controller. `fixedAddresses` are the controller's addresses that are known not to move.
 */
export function findStrandedWorkers(
    cluster: ClusterFacts,
    leavingAddresses: readonly string[],
    access: ApiAccess = {},
    fixedAddresses: readonly string[] = [],
): StrandedWorker[] {
    // k0s moves its own virtual IPs to another controller, so workers that use them are safe.
    const nonVirtualAddresses = leavingAddresses.filter(
        (address) => !haveCommonAddress([address], cluster.virtualAddresses ?? []),
    );
    return nodesThatCount(cluster, "cut-off")
        .filter((node) => isWorker(node, cluster))
        .flatMap((node) =>
            describeApiDependency(node, cluster, nonVirtualAddresses, fixedAddresses, access).map((reason) => ({
                node,
                reason,
            })),
        );
}

/** True if the removal of some controller would strand a worker that has joined through this external address. */
export function isAddressOfOneController(cluster: ClusterFacts, externalAddress: string): boolean {
    const futureWorker = { name: "", annotations: {} };
    const access: ApiAccess = { apiAccess: "external", externalAddress };
    return cluster.members.some(
        ({ peerHosts }) => describeApiDependency(futureWorker, cluster, peerHosts, peerHosts, access).length > 0,
    );
}

/**
 * The API server that a worker uses. Undefined unless k0s responds to `k0s status`. When k0s
 * stops, it deletes the kubeconfig for the node-local load balancer, so the remaining files are misleading.
 */
export function apiServerInUse({ status, apiServer }: HostFacts): string | undefined {
    return status.state === "responding" && status.role === "worker" ? apiServer : undefined;
}

/**
 * Reports drift if the Node's annotation names a different API server than the kubelet uses. An update then rewrites
 * the annotation. Other stacks read the annotation to decide whether they can remove a controller.
 */
export function apiServerAnnotationDrift(host: HostFacts, node: NodeObject | undefined): string[] {
    const actual = apiServerInUse(host);
    const recorded = node?.annotations[API_SERVER_ANNOTATION];
    if (actual === undefined || recorded === undefined || actual === recorded) return [];
    return [`the kubelet uses API server ${actual}, but its Node is annotated with ${recorded}`];
}

/**
 * Returns how workers reach the API once a controller is removed. If the external address is one of that controller's
 * addresses, it is not a load balancer, so the default applies: workers connect to controllers directly.
 */
export function apiAccessAfterRemoval(
    controllerIps: readonly string[],
    { apiAccess, externalAddress }: ApiAccess,
): ApiAccess {
    const isControllerAddress = externalAddress !== undefined && haveCommonAddress([externalAddress], controllerIps);
    return isControllerAddress ? {} : omitUndefined({ apiAccess, externalAddress });
}

/** A node that may reach the API through a single controller. */
interface ApiClientNode extends Pick<ApiAccess, "apiAccess"> {
    readonly role: Role;
    readonly host: HostFacts;
    readonly cluster: ClusterFacts;
}

/**
 * True if a worker is already stranded: its kubelet uses an IP address that belongs to no current controller. Such a
 * kubelet never recovers by itself. Applies only if workers connect to controllers directly. Returns false for a host
 * name, which cannot be compared with the controllers' IP addresses.
 */
export function usesRemovedController({ role, host, cluster, apiAccess = "controllers" }: ApiClientNode): boolean {
    if (role !== "worker" || apiAccess !== "controllers") return false;
    const server = serverOfUrl(host.apiServer)?.host;
    if (server === undefined || isIP(server) === 0 || isLoopback(server)) return false;
    // `helperController` is the controller through which the cluster was read.
    const { helperController, controlNodes, nodes } = cluster;
    const controllerIps = [
        helperController.address,
        ...controllerAddresses(cluster),
        ...[...controlNodes, ...nodes.filter((node) => !isWorker(node, cluster))].flatMap(({ addresses }) => addresses),
    ];
    return !controllerIps.map(normalizeAddress).includes(server);
}

/**
 * Reports a worker whose node-local load balancer lists the leaving controller and no usable remaining controller.
 *
 * The load balancer gets its servers from a ConfigMap, and controllers update only the ConfigMap of their own minor
 * version. A worker that is a minor version behind therefore keeps an old server list (`frozenServers`).
 */
function describeStaleBalancer(name: string, cluster: ClusterFacts, leavingAddresses: readonly string[]): string[] {
    const servers = cluster.frozenServers?.[name] ?? [];
    const remainingMembers = cluster.members.filter(
        ({ health, peerHosts }) => health !== "unhealthy" && !haveCommonAddress(peerHosts, leavingAddresses),
    );
    if (!haveCommonAddress(servers, leavingAddresses)) return [];
    if (haveCommonAddress(servers, controllerAddresses(cluster, remainingMembers))) return [];
    return [
        `worker ${name} runs an older minor version, so its node-local load balancer still has only ${servers.join(", ")}; ` +
            "upgrade or replace the worker first",
    ];
}

/** Returns a message if this worker may depend on the leaving controller, and an empty list otherwise. */
function describeApiDependency(
    { name, annotations }: Pick<NodeObject, "name" | "annotations">,
    cluster: ClusterFacts,
    leavingAddresses: readonly string[],
    fixedAddresses: readonly string[],
    { apiAccess = "controllers", externalAddress }: ApiAccess,
): string[] {
    const { helperController, resolvedApiHosts = {}, workerServers = {} } = cluster;
    const probedServer = workerServers[name];
    const external = externalAddress === undefined ? undefined : normalizeAddress(externalAddress);
    // Prefer the URL that was read on the worker's host, then the Node's annotation, then the external address.
    const server = serverOfUrl(probedServer?.url ?? annotations[API_SERVER_ANNOTATION])?.host ?? external;
    if (server === undefined && apiAccess === "controllers")
        return [`it is not known which API server worker ${name} uses`];
    if (server === undefined || isLoopback(server)) return describeStaleBalancer(name, cluster, leavingAddresses);
    const routeDescription = `worker ${name} reaches the API through ${server}`;
    // The external address may be a floating IP that survives the removal, so compare it only with `fixedAddresses`.
    const usesExternalAddress = server === external;
    const lostAddresses = usesExternalAddress ? fixedAddresses : leavingAddresses;
    const isLeaving = (address: string): boolean => haveCommonAddress([address], lostAddresses);
    if (isIP(server) !== 0) return isLeaving(server) ? [routeDescription] : [];

    // The server is a host name. It keeps working if at least one of its addresses stays.
    const resolvedAddresses = probedServer?.addresses ?? resolvedApiHosts[server] ?? [];
    if (resolvedAddresses.length === 0) {
        if (usesExternalAddress) return [];
        return [`${routeDescription}, and ${helperController.address} cannot resolve that name`];
    }
    if (!resolvedAddresses.every(isLeaving)) return [];
    return [`${routeDescription}, which resolves to ${resolvedAddresses.join(", ")}`];
}

/** The host names among API server URLs, each with its port. IP addresses and loopback need no lookup. */
export function apiServerNamesToResolve(urls: readonly (string | undefined)[]): Map<string, number> {
    const servers = urls.flatMap((url) => serverOfUrl(url) ?? []);
    const namedServers = servers.filter(({ host }) => isIP(host) === 0 && !isLoopback(host));
    return new Map(namedServers.map(({ host, port }) => [host, port]));
}
