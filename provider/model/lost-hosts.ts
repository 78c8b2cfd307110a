import type { HostMarker } from "./host";

/**
 * A restore adds the addresses that it declared gone to the markers of the surviving hosts, because the stack's state may lead to
 * no controller. The list only shortens waits, and the node's next operation drops it.
 */
interface MarkerAfterRestore extends HostMarker {
    readonly lostInRestore?: unknown;
}

export function withLostHosts(marker: HostMarker, lostInRestore: readonly string[]): MarkerAfterRestore {
    return { ...marker, lostInRestore };
}

export function lostHostsIn(marker: MarkerAfterRestore | undefined): string[] {
    const listed: readonly unknown[] = Array.isArray(marker?.lostInRestore) ? marker.lostInRestore : [];
    return listed.filter((address) => typeof address === "string");
}
