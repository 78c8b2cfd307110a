/**
 * To "bootstrap" is to create a new cluster on the first controller, c1. A stack may do so only once. Otherwise,
 * replacing c1 with a blank machine could silently create a second, empty cluster.
 *
 * A node's `create` cannot distinguish the first run from a replacement. So a separate Pulumi resource, Bootstrap,
 * generates a random ID called the "ticket". The ticket is stored as that resource's ID, and in c1's marker. c1
 * bootstraps only if the two copies match (safety.md 27).
 */
import type { HostFacts, HostMarker } from "../host";
import { compareMachineIds } from "./machine-id";

/** The Bootstrap resource's ID if the cluster already existed. This ID permits no bootstrap. */
export const NO_TICKET = "existing-cluster";

/** The `clusterId` in the first controller's marker file until the cluster exists. */
export const NO_CLUSTER_YET = "";

/** The ID and URN of the Bootstrap resource, as passed to the nodes of an `MkeControlPlane` with `bootstrap`. */
export interface BootstrapTicket {
    readonly id: string;
    readonly urn: string;
}

/**
 * Returns the host's marker if it holds a ticket, which is the case until the marker names a cluster. A marker with
 * another machine's ID is ignored, because it came from a cloned disk.
 */
export function findTicketMarker({ marker, machineId }: HostFacts): HostMarker | undefined {
    return marker?.clusterId === NO_CLUSTER_YET && compareMachineIds(marker.machineId, machineId) !== "other"
        ? marker
        : undefined;
}
