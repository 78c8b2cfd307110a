import type { Deadline } from "../../basics/deadline";
import { type HostPort, serverOfUrl } from "../../model/addresses";
import type { HostView } from "../host";

/** Exists while k0s runs a node-local balancer on the host. */
export const BALANCER_KUBECONFIG = "/run/k0s/nllb/kubeconfig.yaml";

/**
 * The address of the host's node-local load balancer. Returns undefined if the host has no balancer, and null if the
 * balancer's kubeconfig contains no valid address.
 */
export async function readBalancerAddress(host: HostView, deadline: Deadline): Promise<HostPort | null | undefined> {
    const kubeconfig = await host.readFile(BALANCER_KUBECONFIG, deadline);
    if (kubeconfig === undefined) return undefined;
    return serverOfUrl(/^\s*server: *(\S+)$/m.exec(kubeconfig.toString())?.[1]) ?? null;
}
