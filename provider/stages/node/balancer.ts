import { servesTls } from "../../adapters/host/serves-tls";
import { readBalancerAddress } from "../../adapters/k0s/balancer";
import type { Deadline } from "../../basics/deadline";
import { bestEffort } from "../../basics/best-effort";
import { hasOnlyNewListeners } from "../../decide/health/kubelet-start";
import type { Listener } from "../../model/checks/kubelet-start";
import type { NodeHealthContext } from "./node-host";

const HANDSHAKE_TIMEOUT = 2000;

/**
 * Tests whether the node-local load balancer works after k0s has started. k0s replaces the balancer's pod at every
 * start, and the pod's status in the API can lag by 10 s, so a direct test is faster. Returns:
 * - "serves" if a TLS handshake with an API server succeeds through the new balancer;
 * - "none" if the node has no balancer;
 * - "unproven" if the test is inconclusive. The caller then relies on the pod's status.
 */
export async function probeLocalBalancer(
    host: NodeHealthContext,
    deadline: Deadline,
): Promise<"serves" | "none" | "unproven"> {
    const { target } = host;
    const previousListeners = listenersBeforeStart(host);
    if (previousListeners === undefined) return "unproven";
    const attempt = async (): Promise<"serves" | "none" | undefined> => {
        const address = await readBalancerAddress(target, deadline);
        if (address === undefined) return "none";
        // null means that the balancer's kubeconfig has no valid address.
        if (address === null) return undefined;
        // The old and the new balancer share a port, so a handshake proves nothing until the old sockets are closed.
        if (!hasOnlyNewListeners(address.port, previousListeners, await target.listeners(deadline))) return undefined;
        return (await servesTls(target, address, deadline.within(HANDSHAKE_TIMEOUT))) ? "serves" : undefined;
    };
    return (await bestEffort(attempt())) ?? "unproven";
}

/**
 * The host's listening sockets before k0s started, which distinguish the old balancer from the new one. Undefined if
 * unknown; empty if the host had no k0s service, and so no balancer.
 */
function listenersBeforeStart({ progress, hostFacts, kind }: NodeHealthContext): readonly Listener[] | undefined {
    if (progress.kubeletStart !== undefined) return progress.kubeletStart.whileStopped?.listeners;
    return hostFacts.units[kind] === undefined ? [] : undefined;
}
