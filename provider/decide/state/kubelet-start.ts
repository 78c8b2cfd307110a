/**
 * Infers a restarted kubelet's progress from observations of its Lease, which it renews at startup and then every 10 s.
 */
import type { KubeletStartEvidence, Listener } from "../../model/kubelet-start";
import { countRenewals } from "./lease-renewals";

/** The new kubelet has reached the API. The statuses of its Node and pods may still be the old kubelet's. */
export function hasRenewedLease({ whileStopped, observations }: KubeletStartEvidence): boolean {
    if (whileStopped === undefined || observations.at(-1)?.isListening !== true) return false;
    return countRenewals([whileStopped, ...observations].map(({ renewTime }) => renewTime)) > 0;
}

/**
 * True once the new kubelet has had time to post Node and pod statuses. If it was still starting when first observed,
 * that takes two renewals.
 */
export function hasHadTimeToPostStatus({ observations }: KubeletStartEvidence): boolean {
    const requiredRenewals = observations[0]?.isListening === true ? 1 : 2;
    return countRenewals(observations.map(({ renewTime }) => renewTime)) >= requiredRenewals;
}

/**
 * True if the port has listeners, and none dates from before the restart. The old and the new Envoy (the node-local
 * load balancer) share the port, so a test request may reach the old Envoy until it exits.
 */
export function hasOnlyNewListeners(port: number, before: readonly Listener[], after: readonly Listener[]): boolean {
    const portListeners = after.filter((listener) => listener.port === port);
    return portListeners.length > 0 && !portListeners.some(({ inode }) => before.some((old) => old.inode === inode));
}
