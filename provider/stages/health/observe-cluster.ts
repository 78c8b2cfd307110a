/** Observes what a controller's settings can break outside that controller. decide/settings/cluster-checks.ts judges it. */
import type { HostView } from "../../adapters/host";
import { DNS_PORT, queryDns } from "../../adapters/host/dns-query";
import type { LeaseObject } from "../../adapters/kube";
import { bestEffort } from "../../basics/best-effort";
import { Deadline } from "../../basics/deadline";
import type { ClusterConnection } from "../../cluster/controller";
import { NODE_LEASE_NAMESPACE } from "../../cluster/heartbeats";
import { findAgentRollout } from "../../decide/settings/agent-rollout";
import { type ClusterObservation, LEADER_LEASE, type Renewal } from "../../decide/settings/cluster-checks";
import { readField } from "../../model/settings/config-fields";
import { type CheckOutcome, type NodeHealth, toCheckOutcome } from "../../model/checks/health";
import { stringify } from "../../model/raw-object";
import { type ClusterDns, KONNECTIVITY_AGENT } from "../../model/checks/system-pods";
import { PROBE_TIMEOUT } from "../checks/check-reachability";

const LEADER_LEASES = [
    ["kube-system", "kube-controller-manager"],
    ["kube-system", "kube-scheduler"],
    [NODE_LEASE_NAMESPACE, LEADER_LEASE],
] as const;
const HTTPS_PORT = 443;

export interface ObservationScope {
    /** The Nodes whose Leases to read. */
    readonly nodeNames: readonly string[];
    /** The hosts from which to look a Service up, by Node name. */
    readonly sources: ReadonlyMap<string, HostView>;
}

export async function observeCluster(
    cluster: ClusterConnection,
    { nodeNames, sources }: ObservationScope,
): Promise<ClusterObservation & { readonly heartbeats: readonly LeaseObject[] }> {
    const { kube } = cluster;
    const [leaders, heartbeats, rollouts, dns] = await Promise.all([
        Promise.all(LEADER_LEASES.map(([namespace, name]) => kube.lease(namespace, name))),
        nodeNames.length === 0 ? [] : kube.leases(NODE_LEASE_NAMESPACE),
        kube.system.rollouts(),
        kube.system.dns(),
    ]);
    const agents = findAgentRollout(rollouts) ? await kube.system.podsOfApp(KONNECTIVITY_AGENT) : [];
    const now = kube.now();
    const leases = Object.fromEntries<Renewal>([
        ...leaders.filter((lease) => lease !== undefined).map((lease) => [`Lease/${lease.name}`, lease] as const),
        ...heartbeats
            .filter(({ name }) => nodeNames.includes(name))
            .map((lease) => [`Node/${lease.name}`, lease] as const),
    ]);
    return {
        leases,
        heartbeats,
        rollouts,
        agents,
        now,
        dnsConfigVersion: dns?.configVersion,
        lookups: await lookUpService(cluster, dns, sources),
    };
}

/**
 * Resolves the Service `kubernetes` and connects to it. Both cluster IPs work only through the node's kube-proxy, and the
 * query reaches CoreDNS over the pod network.
 */
export async function lookUpService(
    { config }: ClusterConnection,
    dns: ClusterDns | undefined,
    sources: ObservationScope["sources"],
): Promise<NodeHealth> {
    if (dns === undefined) return {};
    const name = `kubernetes.default.svc.${stringify(readField(config, ["spec", "network", "clusterDomain"]) ?? "cluster.local")}`;
    const lookUp = async (nodeName: string, host: HostView): Promise<CheckOutcome> => {
        const probe = (address: string, port: number): Promise<string | undefined> =>
            bestEffort(host.probePort(address, port, Deadline.after(PROBE_TIMEOUT)));
        const [address] = (await bestEffort(queryDns(host, dns.address, name, Deadline.after(PROBE_TIMEOUT)))) ?? [];
        if (address !== undefined)
            return toCheckOutcome(
                (await probe(address, HTTPS_PORT)) === "open",
                `${nodeName} cannot reach the Service kubernetes (${address})`,
            );
        if ((await probe(dns.address, DNS_PORT)) === undefined)
            return { status: "pending", what: `${nodeName} opens no SSH forward to the cluster's DNS` };
        return toCheckOutcome(false, `the cluster's DNS (${dns.address}) does not resolve ${name} for ${nodeName}`);
    };
    const outcomes = [...sources].map(
        async ([nodeName, host]) => [`DNS/${nodeName}`, await lookUp(nodeName, host)] as const,
    );
    return Object.fromEntries(await Promise.all(outcomes));
}
