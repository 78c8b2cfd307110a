import { type ClusterFacts, memberIdToHex } from "../../model/cluster";
import type { NodeInputs } from "../../model/inputs";
import type { RemovalContext } from "../../model/program/manifest";
import { findUnjoinedNodes } from "../join/joined-nodes";
import { departingControllers } from "../removal/departing-nodes";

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
    return departingControllers(cluster, inputs.owner, departures)
        .filter((other) => other.nodeName !== nodeName && other.lifecycle?.retainOnDelete !== true)
        .some(({ memberId }) => cluster.members.some(({ id }) => memberIdToHex(id) === memberId));
}
