/**
 * Warns if konnectivity or kube-proxy may be unable to reach the controllers after a join or a removal. Both connect to
 * a single address: an external load balancer, k0s's node-local load balancer (a proxy on each node), or one
 * controller.
 *
 * The cluster's settings are read from the "helper", the existing controller through which the provider accesses the
 * cluster.
 */
import { formatMessage } from "../../basics/message";
import { controlPlaneAccessOf, usesStockEnvoy } from "../../adapters/k0s/network";
import { Deadline } from "../../basics/deadline";
import { readClusterWideConfig } from "../../cluster/startup-config";
import { envoyWarning } from "../../decide/host/architecture";
import { konnectivityWarning, kubeProxyWarning } from "../../decide/api-access/load-balancing";
import type { ControlPlaneAccess } from "../../model/checks/network";
import { type HostOperation, type Operation, runsWorkloads } from "../operation";
import { warnIfDefined } from "../stage";
import { PROBE_TIMEOUT, describeClosedPaths } from "./check-reachability";
import { isNodeOnHost } from "../../model/membership/machine-id";

/**
 * Before a join, warns if konnectivity (the tunnel from the API servers to the nodes) may not work. Problems are only
 * warnings, because a node can join and run pods without konnectivity, and the join may be an urgent replacement.
 */
export async function checkKonnectivity(operation: HostOperation): Promise<void> {
    const { kind, clusterFacts } = operation;
    const clusterWide = await readClusterWideConfig(operation.cluster);
    const access = resolveControlPlaneAccess(clusterWide, operation);
    // The node-local load balancer's default Envoy image does not exist for every CPU architecture.
    if (runsWorkloads(operation) && usesStockEnvoy(clusterWide))
        warnIfDefined(operation, envoyWarning(operation.hostFacts.arch));
    // With several controllers, konnectivity needs a load balancer.
    if (kind === "controller") warnIfDefined(operation, konnectivityWarning(access, clusterFacts));
    const closed = await findClosedAgentPaths(operation, access);
    if (closed.length === 0) return;
    warnIfDefined(
        operation,
        formatMessage({
            what: "konnectivity is unreachable, so `kubectl logs` and `kubectl exec` may fail",
            evidence: closed,
            advice: "Open the port in the security group, firewall or load balancer.",
        }),
    );
}

/** After a controller's removal, warns if kube-proxy may still use that controller's address. */
export async function warnOfStaleKubeProxy(operation: Operation): Promise<void> {
    const access = resolveControlPlaneAccess(await readClusterWideConfig(operation.cluster), operation);
    warnIfDefined(operation, kubeProxyWarning(access, operation.clusterFacts));
}

/** Tests the konnectivity port from and to the joining host (`target`). Returns a message for each failure. */
async function findClosedAgentPaths(operation: HostOperation, { konnectivity }: ControlPlaneAccess): Promise<string[]> {
    if (konnectivity === undefined) return [];
    const { kind, target, peerAddress, cluster, clusterFacts } = operation;
    const { host, port, nodeLocal } = konnectivity;
    // The cluster's konnectivity server is already listening, so a refused outbound connection is a failure. A joining
    // controller is not listening yet, so a refused inbound connection counts as reachable.
    const outbound = runsWorkloads(operation) ? [{ from: target, to: host, port, expectsListener: true }] : [];
    // Test the inbound path only with node-local load balancing, where agents connect directly to each controller.
    // Otherwise a firewall may rightly admit only the external load balancer. The probe runs on the helper, which runs
    // an agent only if it has a Node.
    const hasDirectAgentTraffic =
        kind === "controller" &&
        nodeLocal &&
        clusterFacts.nodes.some((node) => isNodeOnHost(node, clusterFacts.helperController));
    const inbound = hasDirectAgentTraffic
        ? [{ from: cluster.helperController, to: peerAddress, port, expectsListener: false }]
        : [];
    return describeClosedPaths([...outbound, ...inbound], Deadline.after(PROBE_TIMEOUT));
}

/** Determines the addresses at which konnectivity agents and kube-proxy reach the control plane. */
function resolveControlPlaneAccess(
    clusterWide: unknown,
    { cluster: { config, helperControllerFacts } }: Operation,
): ControlPlaneAccess {
    const { args = [], address } = helperControllerFacts;
    return controlPlaneAccessOf({ node: config, clusterWide, args }, address);
}
