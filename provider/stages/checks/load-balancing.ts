import { controlPlaneAccessOf, usesStockEnvoy } from "../../adapters/k0s/network";
import { Deadline } from "../../basics/deadline";
import { envoyWarning } from "../../decide/host/architecture";
import { konnectivityWarning, kubeProxyWarning } from "../../decide/state/load-balancing";
import { formatHostPort } from "../../model/addresses";
import { allFlagValues } from "../../model/flags";
import type { ControlPlaneAccess } from "../../model/network";
import { type HostOperation, type Operation, runsWorkloads } from "../operation";
import { PROBE_TIMEOUT } from "./check-reachability";

/**
 * Warns if konnectivity, the tunnel from the API servers to the nodes, may not work. A node joins and runs pods without
 * it, so a problem must not block an urgent replacement.
 */
export async function checkKonnectivity(operation: HostOperation): Promise<void> {
    const { kind, clusterFacts } = operation;
    const clusterWide = await readClusterWideConfig(operation);
    const access = resolveControlPlaneAccess(clusterWide, operation);
    if (runsWorkloads(operation) && usesStockEnvoy(clusterWide))
        warnIfDefined(operation, envoyWarning(operation.hostFacts.arch));
    if (kind === "controller") warnIfDefined(operation, konnectivityWarning(access, clusterFacts));
    const closed = await findClosedAgentPaths(operation, access);
    if (closed.length === 0) return;
    warnIfDefined(
        operation,
        `konnectivity is unreachable: ${closed.join("; ")}. \`kubectl logs\` and \`kubectl exec\` may fail until the port is open ` +
            "(security group, firewall, load balancer).",
    );
}

export async function warnOfStaleKubeProxy(operation: Operation): Promise<void> {
    warnIfDefined(
        operation,
        kubeProxyWarning(
            resolveControlPlaneAccess(await readClusterWideConfig(operation), operation),
            operation.clusterFacts,
        ),
    );
}

async function findClosedAgentPaths(operation: HostOperation, { konnectivity }: ControlPlaneAccess): Promise<string[]> {
    if (konnectivity === undefined) return [];
    const { kind, target, peerAddress, cluster, clusterFacts } = operation;
    const { host, port, nodeLocal } = konnectivity;
    // The cluster's konnectivity server is already listening, so a refused outbound connection is a failure. A joining
    // controller is not listening yet, so a refused inbound connection counts as reachable.
    const outbound = runsWorkloads(operation) ? [{ from: target, to: host, expectsListener: true }] : [];
    // Agents connect directly to a controller only with node-local load balancing; otherwise a firewall may admit only
    // the external load balancer. The path is tested from an existing controller (`helper`), if it has a Node and so
    // runs an agent.
    const hasDirectAgentTraffic =
        kind === "controller" &&
        nodeLocal &&
        clusterFacts.nodes.some(({ machineId }) => machineId === clusterFacts.helper.machineId);
    const inbound = hasDirectAgentTraffic ? [{ from: cluster.helper, to: peerAddress, expectsListener: false }] : [];
    const results = [...outbound, ...inbound].map(async ({ from, to, expectsListener }) => {
        const result = await from.probePort(to, port, Deadline.after(PROBE_TIMEOUT));
        const isClosed = result === "blocked" || (expectsListener && result === "refused");
        return isClosed ? [`${from.address} → ${formatHostPort({ host: to, port })} is ${result}`] : [];
    });
    return (await Promise.all(results)).flat();
}

async function readClusterWideConfig({ cluster: { config, helperFacts, kube } }: Operation): Promise<unknown> {
    const isDynamic = allFlagValues(helperFacts.args ?? [], "--enable-dynamic-config").at(-1) === "true";
    return (isDynamic ? await kube.dynamicConfig() : undefined) ?? config;
}

function resolveControlPlaneAccess(
    clusterWide: unknown,
    { cluster: { config, helperFacts } }: Operation,
): ControlPlaneAccess {
    const { args = [], address } = helperFacts;
    return controlPlaneAccessOf({ node: config, clusterWide, args }, address);
}

function warnIfDefined({ log }: Operation, text: string | undefined): void {
    if (text !== undefined) log.warn(text);
}
