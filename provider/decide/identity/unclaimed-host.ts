import type { HostFacts } from "../../model/host";
import type { KnownNode } from "../../model/outputs";
import { hasK0sState } from "../join/bootstrap";
import { refuseIfK0sctlLocked } from "../plans/guards";
import { ownershipMarkerOf } from "./identity";

/** True if the host has no k0s service, no k0s data and no marker, and k0sctl has not locked it. */
export function isUnclaimed(host: HostFacts): boolean {
    return !hasK0sState(host) && ownershipMarkerOf(host) === undefined && refuseIfK0sctlLocked(host) === undefined;
}

/** True if the host is still the stored node's machine, and nothing of that node is left on it. */
export function isErased(host: HostFacts, { machineId }: Pick<KnownNode, "machineId">): boolean {
    return machineId === host.machineId && isUnclaimed(host);
}
