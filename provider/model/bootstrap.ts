import type { HostFacts, HostMarker } from "./host";

/** ID of a bootstrap resource that issued no ticket, because the cluster existed already. */
export const NO_TICKET = "existing-cluster";

/** The `clusterId` in the marker of a first controller whose cluster does not exist yet. */
export const NO_CLUSTER_YET = "";

/** What a node of an `MkeControlPlane` with `bootstrap` knows about the component's bootstrap resource. */
export interface Ticket {
    readonly id: string;
    readonly urn: string;
}

/** The host's copy of an unspent ticket: a marker that names no cluster. A cloned disk has another machine ID, so no ticket. */
export function ticketOn({ marker, machineId }: HostFacts): HostMarker | undefined {
    return marker?.clusterId === NO_CLUSTER_YET && marker.machineId === machineId ? marker : undefined;
}
