import type { Deadline } from "../../basics/deadline";
import type { HostView } from "../host";
import { type Server, serverOfUrl } from "../kube/own-server";

/** Exists while k0s runs a node-local balancer on the host. */
export const BALANCER_KUBECONFIG = "/run/k0s/nllb/kubeconfig.yaml";

/** Where the host's node-local balancer listens. undefined if it has none; null if its kubeconfig names no address. */
export async function balancerAddress(host: HostView, deadline: Deadline): Promise<Server | null | undefined> {
    const kubeconfig = await host.readFile(BALANCER_KUBECONFIG, deadline);
    if (kubeconfig === undefined) return undefined;
    return serverOfUrl(/^\s*server: *(\S+)$/m.exec(kubeconfig.toString())?.[1]) ?? null;
}
