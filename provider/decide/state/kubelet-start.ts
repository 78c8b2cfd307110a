/**
 * Infers a restarted kubelet's progress from readings (`sightings`) of its Lease, which it renews at startup and then
 * every 10 s.
 */
import type { KubeletStart, Listener } from "../../model/kubelet-start";
import { countRenewals } from "./renewals";

/** The new kubelet has reached the API. The statuses of its Node and pods may still be the old kubelet's. */
export function hasRenewed({ before, sightings }: KubeletStart): boolean {
    if (before === undefined || sightings.at(-1)?.listens !== true) return false;
    return countRenewals([before, ...sightings].map(({ renewTime }) => renewTime)) > 0;
}

/**
 * True once the new kubelet has had time to post Node and pod statuses. If it was still starting when first observed,
 * that takes two renewals.
 */
export function hasSettled({ sightings }: KubeletStart): boolean {
    const needed = sightings[0]?.listens === true ? 1 : 2;
    return countRenewals(sightings.map(({ renewTime }) => renewTime)) >= needed;
}

/**
 * True if the port has listeners, and none dates from before the restart. The old and the new node-local Envoy share
 * the port, so a request tests the new one only once the old one is gone.
 */
export function hasOnlyNewListeners(port: number, before: readonly Listener[], now: readonly Listener[]): boolean {
    const current = now.filter((listener) => listener.port === port);
    return current.length > 0 && !current.some(({ inode }) => before.some((old) => old.inode === inode));
}
