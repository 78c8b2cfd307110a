import type { HostMarker } from "../host";
import { asArray } from "../raw-object";

/**
 * Suppose that controllers c1 and c2 are lost for good, and `pulumi-mke restore` restores the cluster on c3. The Pulumi
 * state still lists c1 and c2, so the next `pulumi up --refresh` would wait for their SSH timeouts. To avoid that wait,
 * the restore records the lost hosts in the marker of each surviving host.
 *
 * Storing the list in the cluster would not work, because every controller in the Pulumi state may be lost.
 */
interface MarkerAfterRestore extends HostMarker {
    /** The addresses of the lost hosts. The next operation on this node drops the field when it rewrites the marker. */
    readonly lostInRestore?: unknown;
}

export function withLostHosts(marker: HostMarker, lostInRestore: readonly string[]): MarkerAfterRestore {
    return { ...marker, lostInRestore };
}

export function parseLostHosts(marker: MarkerAfterRestore | undefined): string[] {
    return asArray(marker?.lostInRestore).filter((address) => typeof address === "string");
}
