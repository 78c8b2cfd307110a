import { isIP } from "node:net";
import type { ClusterFacts, NodeObject } from "../../model/cluster";
import type { HostFacts } from "../../model/host";
import type { Role } from "../../model/inputs";
import { controllerAddresses, normalAddress, shareAddress } from "../../model/addresses";
import { defined } from "../../basics/defined";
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
 * configuration. `leaving`: all addresses that the controller has now. `own`: those that cannot be a floating IP.
 */
export function strandedWorkers(
    cluster: ClusterFacts,
    leaving: readonly string[],
    access: ApiAccess = {},
    own: readonly string[] = [],
): string[] {
    const fixed = leaving.filter((address) => !shareAddress([address], cluster.virtualAddresses ?? []));
    return cluster.nodes
        .filter((node) => isWorker(node, cluster))
        .flatMap((node) => describeDependence(node, cluster, { leaving: fixed, own }, access));
}

/**
 * The API server that a worker uses. Undefined unless k0s is running: when k0s stops, it deletes the kubeconfig for the
 * node-local load balancer, so the remaining files are misleading.
 */
export function serverInUse({ status, apiServer }: HostFacts): string | undefined {
    return status.state === "answers" && status.role === "worker" ? apiServer : undefined;
}

/**
 * Reports an outdated API server annotation on the Node, which an update rewrites. Other stacks rely on it when they
 * remove a controller.
 */
export function serverDrift(host: HostFacts, node: NodeObject | undefined): string[] {
    const [actual, recorded] = [serverInUse(host), node?.annotations[API_SERVER_ANNOTATION]];
    if (actual === undefined || recorded === undefined || actual === recorded) return [];
    return [`the kubelet uses API server ${actual}, but its Node is annotated with ${recorded}`];
}

/**
 * Returns how workers reach the API once a controller is removed. If the external address is one of that controller's
 * addresses, it is not a load balancer, so the default applies: workers connect to controllers directly.
 */
export function accessWithout(own: readonly string[], { apiAccess, externalAddress }: ApiAccess): ApiAccess {
    const isOwn = externalAddress !== undefined && shareAddress([externalAddress], own);
    return isOwn ? {} : defined({ apiAccess, externalAddress });
}

/** A node that may reach the API through a single controller. */
interface Dependent extends Pick<ApiAccess, "apiAccess"> {
    readonly role: Role;
    readonly host: HostFacts;
    readonly cluster: ClusterFacts;
}

/**
 * True if a worker's kubelet uses the IP address of a removed controller, from which it never recovers by itself.
 * Applies only if workers connect to controllers directly. A host name is inconclusive.
 */
export function usesGoneController({ role, host, cluster, apiAccess = "controllers" }: Dependent): boolean {
    if (role !== "worker" || apiAccess !== "controllers") return false;
    const server = serverHost(host.apiServer);
    if (server === undefined || isIP(server) === 0 || isLoopback(server)) return false;
    const { helper, members, controlNodes, nodes } = cluster;
    const known = [
        helper.address,
        ...members.flatMap(({ peerHosts }) => peerHosts),
        ...[...controlNodes, ...nodes.filter((node) => !isWorker(node, cluster))].flatMap(({ addresses }) => addresses),
    ];
    return !known.map(normalAddress).includes(server);
}

/** The node-local load balancer of a worker that is a minor version behind never learns of new controllers. */
function describeStaleBalancer(name: string, cluster: ClusterFacts, leaving: readonly string[]): string[] {
    const servers = cluster.frozenServers?.[name] ?? [];
    const staying = cluster.members.filter(
        ({ health, peerHosts }) => health !== "unhealthy" && !shareAddress(peerHosts, leaving),
    );
    if (!shareAddress(servers, leaving) || shareAddress(servers, controllerAddresses(cluster, staying))) return [];
    return [
        `worker ${name} runs an older minor version, so its node-local load balancer still has only ${servers.join(", ")}; ` +
            "upgrade or replace the worker first",
    ];
}

function describeDependence(
    { name, annotations }: NodeObject,
    cluster: ClusterFacts,
    { leaving, own }: { readonly leaving: readonly string[]; readonly own: readonly string[] },
    { apiAccess = "controllers", externalAddress }: ApiAccess,
): string[] {
    const { helper, resolved = {}, workerServers = {} } = cluster;
    const current = workerServers[name];
    const external = externalAddress === undefined ? undefined : normalAddress(externalAddress);
    const server = serverHost(current?.url ?? annotations[API_SERVER_ANNOTATION]) ?? external;
    if (server === undefined && apiAccess === "controllers")
        return [`it is not known which API server worker ${name} uses`];
    if (server === undefined || isLoopback(server)) return describeStaleBalancer(name, cluster, leaving);
    const through = `worker ${name} reaches the API through ${server}`;
    // The external address may be a floating IP that the controller only holds for now.
    const isLeaving = (address: string): boolean => shareAddress([address], server === external ? own : leaving);
    if (isIP(server) !== 0) return isLeaving(server) ? [through] : [];
    const found = current?.addresses ?? resolved[server] ?? [];
    if (found.length === 0) {
        return server === external ? [] : [`${through}, and ${helper.address} cannot resolve that name`];
    }
    return found.every(isLeaving) ? [`${through}, which resolves to ${found.join(", ")}`] : [];
}

/** The host names among API server URLs, each with its port. IP addresses and loopback need no lookup. */
export function serverNames(urls: readonly (string | undefined)[]): Map<string, number> {
    const entries = urls.flatMap((url = ""): [string, number][] => {
        const host = serverHost(url);
        const isName = host !== undefined && isIP(host) === 0 && !isLoopback(host);
        return isName ? [[host, Number(new URL(url).port || 443)]] : [];
    });
    return new Map(entries);
}

/** A loopback server is the node-local load balancer. */
function isLoopback(server: string): boolean {
    return server === "localhost" || server === "::1" || /^127\.\d+\.\d+\.\d+$/.test(server);
}

function serverHost(url: string | undefined): string | undefined {
    if (url === undefined || !URL.canParse(url)) return undefined;
    return normalAddress(new URL(url).hostname);
}

function isWorker({ name, addresses }: NodeObject, { controlNodes, members }: ClusterFacts): boolean {
    const peers = members.flatMap((member) => member.peerHosts);
    const isControl = controlNodes.some((object) => object.name === name);
    return !isControl && !shareAddress(addresses, peers);
}
