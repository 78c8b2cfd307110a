import { servesTls } from "../../adapters/host/serves-tls";
import { readBalancerAddress } from "../../adapters/k0s/balancer";
import type { Deadline } from "../../basics/deadline";
import { bestEffort } from "../../basics/best-effort";
import { hasOnlyNewListeners } from "../../decide/state/kubelet-start";
import type { Listener } from "../../model/kubelet-start";
import type { NodeHost } from "./node-host";

const HANDSHAKE_TIMEOUT = 2000;

/**
 * Tries to reach an API server through the node-local load balancer. k0s replaces that pod at every start, and its
 * status in the API can lag by 10 s. Returns "none" if the node has no balancer, and "unproven" if the test is
 * inconclusive, in which case the caller relies on the pod's status.
 */
export async function probeLocalBalancer(host: NodeHost, deadline: Deadline): Promise<"serves" | "none" | "unproven"> {
    const { target } = host;
    const previousListeners = listenersBeforeStart(host);
    if (previousListeners === undefined) return "unproven";
    const attempt = async (): Promise<"serves" | "none" | undefined> => {
        const address = await readBalancerAddress(target, deadline);
        if (address === undefined) return "none";
        if (address === null || !hasOnlyNewListeners(address.port, previousListeners, await target.listeners(deadline)))
            return undefined;
        return (await servesTls(target, address, deadline.within(HANDSHAKE_TIMEOUT))) ? "serves" : undefined;
    };
    return (await bestEffort(attempt())) ?? "unproven";
}

/**
 * The host's listening sockets before k0s started, which distinguish the old balancer from the new one. Undefined if
 * unknown; empty if the host had no k0s service, and so no balancer.
 */
function listenersBeforeStart({ progress, hostFacts, kind }: NodeHost): readonly Listener[] | undefined {
    if (progress.kubeletStart !== undefined) return progress.kubeletStart.whileStopped?.listeners;
    return hostFacts.units[kind] === undefined ? [] : undefined;
}
