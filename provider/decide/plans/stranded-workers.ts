import { isIP } from "node:net";
import type { ClusterFacts, NodeObject } from "../../model/cluster";
import type { HostFacts } from "../../model/host";
import type { Role } from "../../model/inputs";
import { controllerAddresses, normalizeAddress, haveCommonAddress } from "../../model/addresses";
import { omitUndefined } from "../../basics/omit-undefined";
import { API_SERVER_ANNOTATION } from "../host/names";

/** How workers reach the API, as the cluster is configured. */
export interface ApiAccess {
    /** With `external` or `node-local`, workers depend on no single controller. Default: `controllers`. */
    readonly apiAccess?: "external" | "node-local" | "controllers";
    /** Host of the external address. */
    readonly externalAddress?: string;
}

/**
 * Describes each worker that would lose API access if a controller were removed, or whose API server is unknown
 * (safety.md 20). A kubelet keeps the server it joined with, so that server counts, not the cluster's current
 * configuration. `leavingAddresses`: all addresses that the controller has now. `fixedAddresses`: the subset that is
 * known not to be floating IPs.
 */
export function strandedWorkers(
    cluster: ClusterFacts,
    leavingAddresses: readonly string[],
    access: ApiAccess = {},
    fixedAddresses: readonly string[] = [],
): string[] {
    const nonVirtualAddresses = leavingAddresses.filter(
        (address) => !haveCommonAddress([address], cluster.virtualAddresses ?? []),
    );
    return cluster.nodes
        .filter((node) => isWorker(node, cluster))
        .flatMap((node) =>
            describeApiDependency(node, cluster, { leavingAddresses: nonVirtualAddresses, fixedAddresses }, access),
        );
}

/**
 * The API server that a worker uses. Undefined unless k0s is running: when k0s stops, it deletes the kubeconfig for the
 * node-local load balancer, so the remaining files are misleading.
 */
export function apiServerInUse({ status, apiServer }: HostFacts): string | undefined {
    return status.state === "answers" && status.role === "worker" ? apiServer : undefined;
}

/**
 * Reports an outdated API server annotation on the Node, which an update rewrites. Other stacks rely on it when they
 * remove a controller.
 */
export function apiServerAnnotationDrift(host: HostFacts, node: NodeObject | undefined): string[] {
    const [actual, recorded] = [apiServerInUse(host), node?.annotations[API_SERVER_ANNOTATION]];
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
 * True if a worker's kubelet uses the IP address of a removed controller, from which it never recovers by itself.
 * Applies only if workers connect to controllers directly. A host name is inconclusive.
 */
export function usesRemovedController({ role, host, cluster, apiAccess = "controllers" }: ApiClientNode): boolean {
    if (role !== "worker" || apiAccess !== "controllers") return false;
    const server = serverHost(host.apiServer);
    if (server === undefined || isIP(server) === 0 || isLoopback(server)) return false;
    const { helper, members, controlNodes, nodes } = cluster;
    const controllerIps = [
        helper.address,
        ...members.flatMap(({ peerHosts }) => peerHosts),
        ...[...controlNodes, ...nodes.filter((node) => !isWorker(node, cluster))].flatMap(({ addresses }) => addresses),
    ];
    return !controllerIps.map(normalizeAddress).includes(server);
}

/** The node-local load balancer of a worker that is a minor version behind never learns of new controllers. */
function describeStaleBalancer(name: string, cluster: ClusterFacts, leavingAddresses: readonly string[]): string[] {
    const servers = cluster.frozenServers?.[name] ?? [];
    const remainingMembers = cluster.members.filter(
        ({ health, peerHosts }) => health !== "unhealthy" && !haveCommonAddress(peerHosts, leavingAddresses),
    );
    if (
        !haveCommonAddress(servers, leavingAddresses) ||
        haveCommonAddress(servers, controllerAddresses(cluster, remainingMembers))
    )
        return [];
    return [
        `worker ${name} runs an older minor version, so its node-local load balancer still has only ${servers.join(", ")}; ` +
            "upgrade or replace the worker first",
    ];
}

function describeApiDependency(
    { name, annotations }: NodeObject,
    cluster: ClusterFacts,
    {
        leavingAddresses,
        fixedAddresses,
    }: { readonly leavingAddresses: readonly string[]; readonly fixedAddresses: readonly string[] },
    { apiAccess = "controllers", externalAddress }: ApiAccess,
): string[] {
    const { helper, resolvedApiHosts = {}, workerServers = {} } = cluster;
    const currentServer = workerServers[name];
    const external = externalAddress === undefined ? undefined : normalizeAddress(externalAddress);
    const server = serverHost(currentServer?.url ?? annotations[API_SERVER_ANNOTATION]) ?? external;
    if (server === undefined && apiAccess === "controllers")
        return [`it is not known which API server worker ${name} uses`];
    if (server === undefined || isLoopback(server)) return describeStaleBalancer(name, cluster, leavingAddresses);
    const routeDescription = `worker ${name} reaches the API through ${server}`;
    // The external address may be a floating IP that the controller only holds for now.
    const isLeaving = (address: string): boolean =>
        haveCommonAddress([address], server === external ? fixedAddresses : leavingAddresses);
    if (isIP(server) !== 0) return isLeaving(server) ? [routeDescription] : [];
    const resolvedAddresses = currentServer?.addresses ?? resolvedApiHosts[server] ?? [];
    if (resolvedAddresses.length === 0) {
        return server === external ? [] : [`${routeDescription}, and ${helper.address} cannot resolve that name`];
    }
    return resolvedAddresses.every(isLeaving)
        ? [`${routeDescription}, which resolves to ${resolvedAddresses.join(", ")}`]
        : [];
}

/** The host names among API server URLs, each with its port. IP addresses and loopback need no lookup. */
export function apiServerNamesToResolve(urls: readonly (string | undefined)[]): Map<string, number> {
    const entries = urls.flatMap((url = ""): [string, number][] => {
        const host = serverHost(url);
        const isHostName = host !== undefined && isIP(host) === 0 && !isLoopback(host);
        return isHostName ? [[host, Number(new URL(url).port || 443)]] : [];
    });
    return new Map(entries);
}

/** A loopback server is the node-local load balancer. */
function isLoopback(server: string): boolean {
    return server === "localhost" || server === "::1" || /^127\.\d+\.\d+\.\d+$/.test(server);
}

function serverHost(url: string | undefined): string | undefined {
    if (url === undefined || !URL.canParse(url)) return undefined;
    return normalizeAddress(new URL(url).hostname);
}

function isWorker({ name, addresses }: NodeObject, { controlNodes, members }: ClusterFacts): boolean {
    const peers = members.flatMap((member) => member.peerHosts);
    const hasControlNode = controlNodes.some((object) => object.name === name);
    return !hasControlNode && !haveCommonAddress(addresses, peers);
}
