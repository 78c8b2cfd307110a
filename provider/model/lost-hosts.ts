import type { HostMarker } from "./host";

/**
 * `pulumi-mke restore` lists the permanently lost hosts in the marker file (`/etc/pulumi-mke/node.json`) of each
 * surviving host. The list is kept on the hosts because the Pulumi state may name no reachable controller to read it
 * from. Its only purpose is to avoid waiting for SSH timeouts, and the node's next operation deletes it.
 */
interface MarkerAfterRestore extends HostMarker {
    readonly lostInRestore?: unknown;
}

export function withLostHosts(marker: HostMarker, lostInRestore: readonly string[]): MarkerAfterRestore {
    return { ...marker, lostInRestore };
}

export function parseLostHosts(marker: MarkerAfterRestore | undefined): string[] {
    const entries: readonly unknown[] = Array.isArray(marker?.lostInRestore) ? marker.lostInRestore : [];
    return entries.filter((address) => typeof address === "string");
}
