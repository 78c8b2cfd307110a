import type { ClusterFacts } from "../../model/cluster";
import type { NodeInputs } from "../../model/inputs";
import type { RemovalContext } from "../../model/program/manifest";
import { controllerRoster, listDeparting } from "../inventory/roster";
import { findUnjoinedNodes } from "../join/joined-nodes";

/** True if a controller has yet to join or leave after this one. That change then restarts MKE's workloads. */
export function expectsControllerChange(
    { inputs, nodeName, clusterFacts: cluster }: { inputs: NodeInputs; nodeName: string; clusterFacts: ClusterFacts },
    departures: RemovalContext,
    isLeaving: boolean,
): boolean {
    const { clusterId } = cluster.helperController;
    const controllers = inputs.cluster.controllers.map(({ host }) => host);
    const context = { cluster, clusterId, controllers, declared: departures.declaredNodes };
    if (findUnjoinedNodes("controller", context).some(({ owner }) => isLeaving || owner !== inputs.owner)) return true;
    const members = controllerRoster(cluster, inputs.owner, departures).filter(({ member }) => member !== undefined);
    return listDeparting(members).some((other) => other.nodeName !== nodeName);
}
