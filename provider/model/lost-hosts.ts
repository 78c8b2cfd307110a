import type { HostMarker } from "./host";

/**
 * `pulumi-mke restore` lists the permanently lost hosts in the marker file (`/etc/pulumi-mke/node.json`) of each
 * surviving host, because the Pulumi state may name no reachable controller to ask. The list only saves waiting for SSH
 * timeouts, and the node's next operation drops it.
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
