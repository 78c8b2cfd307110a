import type { HostFacts } from "../../model/host";
import type { KnownNode } from "../../model/outputs";
import { hasK0sState } from "../join/bootstrap";
import { refuseIfK0sctlLocked } from "../plans/guards";
import { ownershipMarkerOf } from "./identity";
import { compareMachineIds } from "../../model/membership/machine-id";

/** True if the host has no k0s service, no k0s data and no marker, and k0sctl has not locked it. */
export function isUnclaimed(host: HostFacts): boolean {
    return !hasK0sState(host) && ownershipMarkerOf(host) === undefined && refuseIfK0sctlLocked(host) === undefined;
}

/** True if nothing of the stored node is left on the host, which is not known to be another machine. */
export function isErased(host: HostFacts, { machineId }: Pick<KnownNode, "machineId">): boolean {
    return compareMachineIds(machineId, host.machineId) !== "other" && isUnclaimed(host);
}
