import { shareAddress } from "../../model/addresses";
import { type ClusterFacts, memberIdIn } from "../../model/cluster";
import type { NodeKind } from "../../model/inputs";
import type { Departures } from "../../model/manifest";
import { partsOf } from "../../model/owner";
import type { Exempt } from "./cluster-health";
import { recordedControllers, type RecordedNode, recordedWorkers } from "./recorded-nodes";

/**
 * The nodes of the stack of `owner` that the program has dropped, or whose resource it has given another host or machine. A targeted run may not
 * delete them, so this is never a reason to remove one.
 */
function droppedAmong(nodes: readonly RecordedNode[], owner: string, { declared, named }: Departures): RecordedNode[] {
    return nodes.filter((node) => {
        const { host, peerAddress = host, machineId = "" } = node;
        if (partsOf(node.owner).stack !== partsOf(owner).stack) return false;
        const resource = declared.findLast((one) => one.owner === node.owner || one.formerOwner === node.owner);
        const hasOtherMachine = machineId !== "" && (resource?.machineId ?? machineId) !== machineId;
        if (hasOtherMachine && node.memberId === undefined) return true;
        if (declared.some((one) => one.host !== undefined && shareAddress([host, peerAddress], [one.host])))
            return false;
        if (shareAddress([host, peerAddress], named)) return true;
        return resource === undefined ? declared.length > 0 : node.isProgramHost && resource.host !== undefined;
    });
}

export function departingControllers(cluster: ClusterFacts, owner: string, departures: Departures): RecordedNode[] {
    return droppedAmong(recordedControllers(cluster, []), owner, departures);
}

/**
 * Exempts the nodes that this run removes from the health check of an operation. Pulumi deletes last and not after a failure, so a
 * broken node could otherwise block its own delete. An unhealthy member still blocks other controllers, which need its vote.
 */
export function exemptDeparting(
    exempt: Exempt,
    { kind, owner }: { readonly kind: NodeKind; readonly owner: string },
    departures: Departures,
    cluster: ClusterFacts,
): Exempt {
    const notReady = recordedWorkers({ ...cluster, nodes: cluster.nodes.filter(({ ready }) => !ready) });
    const dropped = [
        ...droppedAmong(notReady, owner, departures),
        ...(kind === "worker" ? departingControllers(cluster, owner, departures) : []),
    ];
    return {
        ...exempt,
        nodeNames: [...exempt.nodeNames, ...departures.inFlight, ...dropped.map(({ nodeName }) => nodeName)],
        memberIds: [...exempt.memberIds, ...dropped.flatMap(({ memberId }) => memberIdIn(memberId) ?? [])],
    };
}
