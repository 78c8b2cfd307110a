/** The state of k0s on one host, which can be read while the cluster is unavailable. */
import { isFailure, UNREACHABLE } from "../basics/errors";
import { conditionOf, conditionOfUnit, type ControllerCondition } from "../cluster/outage";
import type { HostFacts } from "../model/host";
import type { NodeToProbe } from "../operations/reconcile/layout";
import { openTarget, probeTarget } from "../operations/reconcile/target";

/** As for a controller. A worker is never `no-data`. */
export type ServiceState = Exclude<ControllerCondition, "lost">;

/** The search for a helper controller has already used the inspection's timeout, so this probe gets less. */
const PROBE_SECONDS = 10;

/** Returns undefined if the host responds but cannot be probed, as when it rejects the login. */
export async function probeService(node: NodeToProbe): Promise<ServiceState | undefined> {
    const seconds = Math.min(node.inputs.timeouts.connect, PROBE_SECONDS);
    try {
        return serviceStateOf(await probeTarget(openTarget(node), node, seconds));
    } catch (error) {
        return isFailure(error, UNREACHABLE) ? "unreachable" : undefined;
    }
}

function serviceStateOf(facts: HostFacts): ServiceState {
    const { controller, worker } = facts.units;
    if (controller !== undefined || worker === undefined) return conditionOf(facts) as ServiceState;
    return conditionOfUnit(worker);
}
