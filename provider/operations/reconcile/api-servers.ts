import type { HostView } from "../../adapters/host";
import { apiAccessOf, apiServerOf } from "../../adapters/k0s/api-address";
import { virtualAddressesOf } from "../../adapters/k0s/network";
import type { Kube } from "../../adapters/kube";
import type { Deadline } from "../../basics/deadline";
import { omitUndefined } from "../../basics/omit-undefined";
import { reasonOf } from "../../basics/errors";
import { externalAddressWarnings } from "../../cluster/external-address";
import { API_SERVER_ANNOTATION } from "../../decide/host/names";
import { apiServerNamesToResolve } from "../../decide/plans/stranded-workers";
import type { Facts } from "../../decide/tasks/facts";
import { formatHostPort } from "../../model/addresses";
import type { ClusterFacts } from "../../model/cluster";
import { nodeKindOf } from "../../model/inputs";
import { minorsBehind } from "../../model/k0s-version";
import { findNodeByName } from "../../model/node-lookup";
import { DEFAULT_PROFILE } from "../../model/worker-config";
import { PROBE_TIMEOUT } from "../../stages/checks/check-reachability";
import type { Session } from "./session";

/**
 * Adds the IP addresses behind the API server URLs that workers use, to detect workers that depend on one controller
 * (safety.md 20). Names are resolved on the helper, the controller through which the cluster is accessed. A failed
 * lookup only warns.
 */
export async function withResolvedServers(
    { cluster: { helper, config, kube }, inputs, log }: Pick<Session, "cluster" | "inputs" | "log">,
    facts: ClusterFacts,
    deadline: Deadline,
): Promise<ClusterFacts> {
    if (nodeKindOf(inputs.role) !== "controller") return facts;
    const externalUrl =
        apiAccessOf(config) === "external"
            ? `https://${formatHostPort(apiServerOf(config, helper.address))}`
            : undefined;
    const urls = facts.nodes.map(({ annotations }) => annotations[API_SERVER_ANNOTATION] ?? externalUrl);
    const resolvedApiHosts = await resolveServers(helper, urls, deadline).catch((error: unknown) => {
        log.warn(`the API servers that workers use could not be looked up: ${reasonOf(error)}`);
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
async function readFrozenServers(kube: Kube, { nodes, helper }: ClusterFacts): Promise<ClusterFacts["frozenServers"]> {
    const serversByVersion = new Map<string, readonly string[]>();
    const serversByNode: Record<string, readonly string[]> = {};
    for (const { name, kubeletVersion: version = "" } of nodes) {
        if (minorsBehind(version, helper.k0sVersion) <= 0) continue;
        const servers =
            serversByVersion.get(version) ?? (await kube.mke.workerConfig(DEFAULT_PROFILE, version))?.apiServers ?? [];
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
 * Warnings about the cluster's external API address, for a refresh and `inspect`. A worker tests the address only if
 * its Node is NotReady.
 */
export async function checkExternalApiAddress({ cluster, target, inputs }: Session, facts: Facts): Promise<string[]> {
    if (facts.host === undefined) return [];
    if (inputs.role !== "worker") return externalAddressWarnings(cluster, [cluster.helper, target]);
    return findNodeByName(facts.cluster.nodes, facts.nodeName)?.ready === false
        ? externalAddressWarnings(cluster, [target])
        : [];
}
