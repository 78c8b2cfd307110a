/**
 * Finds out which API servers the workers really use (safety.md 20). For example, if w1 connects to a DNS name that
 * resolves only to c1, then removing c1 would cut w1 off from the cluster.
 *
 * `helperController` is the controller through which the provider accesses the cluster. `target` is the resource's own
 * host.
 */
import { formatMessage } from "../../basics/message";
import type { HostView } from "../../adapters/host";
import { apiAccessOf, apiServerOf } from "../../adapters/k0s/api-address";
import { virtualAddressesOf } from "../../adapters/k0s/network";
import type { Kube } from "../../adapters/kube";
import type { Deadline } from "../../basics/deadline";
import { omitUndefined } from "../../basics/omit-undefined";
import { reasonOf } from "../../basics/errors";
import { externalAddressWarnings } from "../../cluster/external-address";
import { API_SERVER_ANNOTATION } from "../../decide/host/names";
import { apiServerNamesToResolve } from "../../decide/api-access/stranded-workers";
import type { Facts } from "../../decide/tasks/facts";
import { formatHostPort } from "../../model/addresses";
import type { ClusterFacts } from "../../model/cluster";
import { nodeKindOf } from "../../model/inputs";
import { minorsBehind } from "../../model/versions/k0s-version";
import { findNodeByName } from "../../model/membership/node-lookup";
import { DEFAULT_WORKER_PROFILE } from "../../model/settings/worker-config";
import { PROBE_TIMEOUT } from "../../stages/checks/check-reachability";
import type { Session } from "./session";

/**
 * Adds the facts that show whether a worker depends on a single controller: the IPs behind the workers' API server
 * names, the cluster's virtual IPs, and the result of `readFrozenServers`. Only operations on controllers need these
 * facts. Names are resolved on the helper, and a failed lookup only warns.
 */
export async function withResolvedServers(
    { cluster: { helperController, config, kube }, inputs, log }: Pick<Session, "cluster" | "inputs" | "log">,
    facts: ClusterFacts,
    deadline: Deadline,
): Promise<ClusterFacts> {
    if (nodeKindOf(inputs.role) !== "controller") return facts;
    const externalUrl =
        apiAccessOf(config) === "external"
            ? `https://${formatHostPort(apiServerOf(config, helperController.address))}`
            : undefined;
    // The annotation records a kubelet's API server. A Node without it is assumed to use `spec.api.externalAddress`.
    const urls = facts.nodes.map(({ annotations }) => annotations[API_SERVER_ANNOTATION] ?? externalUrl);
    const resolvedApiHosts = await resolveServers(helperController, urls, deadline).catch((error: unknown) => {
        log.warn(
            formatMessage({
                what: "the API servers that workers use could not be looked up",
                evidence: reasonOf(error),
            }),
        );
        return undefined;
    });
    const frozenServers = await readFrozenServers(kube, facts);
    return {
        ...facts,
        virtualAddresses: virtualAddressesOf(config),
        ...omitUndefined({ resolvedApiHosts, frozenServers }),
    };
}

/**
 * For each Node on an older minor version, the API servers in k0s's worker configuration for that version. That list is
 * "frozen": k0s never adds new controllers to it. Reading the default profile is enough, because all profiles of one
 * minor version list the same servers.
 */
async function readFrozenServers(
    kube: Kube,
    { nodes, helperController }: ClusterFacts,
): Promise<ClusterFacts["frozenServers"]> {
    const serversByVersion = new Map<string, readonly string[]>();
    const serversByNode: Record<string, readonly string[]> = {};
    for (const { name, kubeletVersion: version = "" } of nodes) {
        if (minorsBehind(version, helperController.k0sVersion) <= 0) continue;
        const servers =
            serversByVersion.get(version) ??
            (await kube.mke.workerConfig(DEFAULT_WORKER_PROFILE, version))?.apiServers ??
            [];
        serversByVersion.set(version, servers);
        serversByNode[name] = servers;
    }
    return serversByVersion.size === 0 ? undefined : serversByNode;
}

/** Resolves the host names in `urls` by running the lookups on `host`. */
export async function resolveServers(
    host: HostView,
    urls: readonly (string | undefined)[],
    deadline: Deadline,
): Promise<Record<string, readonly string[]>> {
    const names = apiServerNamesToResolve(urls);
    if (names.size === 0) return {};
    const addressesByName = await host.resolve([...names.keys()], deadline);
    const entries = [...names].map(
        async ([name, port]) =>
            [name, await filterListeningAddresses(host, addressesByName.get(name) ?? [], port, deadline)] as const,
    );
    return Object.fromEntries(await Promise.all(entries));
}

/**
 * Keeps the addresses that accept connections, because round-robin DNS may still list removed controllers. If none
 * does, the test is inconclusive and all are kept.
 */
async function filterListeningAddresses(
    host: HostView,
    addresses: readonly string[],
    port: number,
    deadline: Deadline,
): Promise<readonly string[]> {
    if (addresses.length < 2) return addresses;
    const results = await Promise.all(
        addresses.map((address) => host.probePort(address, port, deadline.within(PROBE_TIMEOUT))),
    );
    return results.includes("open") ? addresses.filter((_, index) => results[index] === "open") : addresses;
}

/**
 * Tests `spec.api.externalAddress` and returns warnings, for a refresh and the `inspect` command. For a controller, the
 * test runs from the helper and the target. For a worker, it runs from the target, and only if the Node is NotReady.
 */
export async function checkExternalApiAddress({ cluster, target, inputs }: Session, facts: Facts): Promise<string[]> {
    if (facts.host === undefined) return [];
    if (inputs.role !== "worker") return externalAddressWarnings(cluster, [cluster.helperController, target]);
    return findNodeByName(facts.cluster.nodes, facts.nodeName)?.ready === false
        ? externalAddressWarnings(cluster, [target])
        : [];
}
