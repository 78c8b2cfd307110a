/** What the Lease of a restarted kubelet proves. It is renewed at the start and then every 10 s. */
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

/** Envoy shares its port with the balancer that it replaces, so a request proves the new one only once the old one is gone. */
export function hasOnlyNewListeners(port: number, before: readonly Listener[], now: readonly Listener[]): boolean {
    const current = now.filter((listener) => listener.port === port);
    return current.length > 0 && !current.some(({ inode }) => before.some((old) => old.inode === inode));
}
