/**
 * Right after k0s restarts, the Node and its pods still show the statuses that the old kubelet posted, so "Ready"
 * proves nothing. The new kubelet's progress is inferred from its Lease instead. A kubelet renews its Lease at startup
 * and then every 10 s.
 *
 * Each of the `observations` is one poll after the restart. It records the Lease's `renewTime` and whether the
 * kubelet's port was open (`isListening`). `whileStopped` holds the `renewTime` from a moment when no kubelet was
 * running.
 */
import type { KubeletStartEvidence, Listener } from "../../model/checks/kubelet-start";
import { countRenewals } from "../dead-nodes/lease-renewals";

/** The new kubelet has reached the API. The statuses of its Node and pods may still be the old kubelet's. */
export function hasRenewedLease({ whileStopped, observations }: KubeletStartEvidence): boolean {
    if (whileStopped === undefined || observations.at(-1)?.isListening !== true) return false;
    return countRenewals([whileStopped, ...observations].map(({ renewTime }) => renewTime)) > 0;
}

/** True once the new kubelet has had time to post Node and pod statuses. */
export function hasHadTimeToPostStatus({ observations }: KubeletStartEvidence): boolean {
    // If the kubelet was not listening at the first poll, the next renewal may be its startup renewal. That is too
    // early for statuses, so wait for a second renewal.
    const requiredRenewals = observations[0]?.isListening === true ? 1 : 2;
    return countRenewals(observations.map(({ renewTime }) => renewTime)) >= requiredRenewals;
}

/**
 * True if the port has listening sockets, and none dates from before the restart. An inode identifies a socket.
 *
 * This detects that Envoy, k0s's node-local load balancer, has been replaced too. The old and the new Envoy share the
 * port, so a test request may reach the old Envoy until that process exits.
 */
export function hasOnlyNewListeners(port: number, before: readonly Listener[], after: readonly Listener[]): boolean {
    const portListeners = after.filter((listener) => listener.port === port);
    return portListeners.length > 0 && !portListeners.some(({ inode }) => before.some((old) => old.inode === inode));
}
