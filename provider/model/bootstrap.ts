import type { HostFacts, HostMarker } from "./host";

/**
 * A stack may create a cluster only once. Its permission is a "ticket": the random ID of its Bootstrap resource. If the
 * cluster already existed, the resource's ID is `NO_TICKET` instead.
 */
export const NO_TICKET = "existing-cluster";

/** The `clusterId` in the first controller's marker file (`/etc/pulumi-mke/node.json`) until its cluster exists. */
export const NO_CLUSTER_YET = "";

/** The ID and URN of the Bootstrap resource, as passed to the nodes of an `MkeControlPlane` with `bootstrap`. */
export interface BootstrapTicket {
    readonly id: string;
    readonly urn: string;
}

/**
 * Returns the host's marker if it shows an unfinished bootstrap, that is, if it names no cluster yet. A marker on a
 * cloned disk does not count, because the machine ID differs.
 */
export function findTicketMarker({ marker, machineId }: HostFacts): HostMarker | undefined {
    return marker?.clusterId === NO_CLUSTER_YET && marker.machineId === machineId ? marker : undefined;
}
