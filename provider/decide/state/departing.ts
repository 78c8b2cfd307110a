import { shareAddress } from "../../model/addresses";
import { type ClusterFacts, memberIdIn } from "../../model/cluster";
import type { NodeKind } from "../../model/inputs";
import type { Departures } from "../../model/manifest";
import { partsOf } from "../../model/owner";
import { DeclaredNodeIndex } from "../../model/roster";
import type { Exempt } from "./cluster-health";
import { recordedControllers, type RecordedNode, recordedWorkers } from "./recorded-nodes";

/**
 * Selects the nodes of `owner`'s stack whose resource was deleted from the program, or now has another host or machine.
 * This alone never justifies removing a node, because a run with `--target` might skip its delete.
 */
export function droppedAmong(
    kind: NodeKind,
    nodes: readonly RecordedNode[],
    owner: string,
    { declared, named }: Pick<Departures, "declared" | "named">,
): RecordedNode[] {
    const own = nodes.filter((node) => partsOf(node.owner).stack === partsOf(owner).stack);
    const roster = new DeclaredNodeIndex(own.length > 0 ? declared : []);
    return own.filter((node) => {
        const { host, peerAddress = host, machineId = "" } = node;
        const { disposition, resource } = roster.place(kind, node);
        if (kind === "worker" && machineId !== "" && (resource?.machineId ?? machineId) !== machineId) return true;
        return disposition === "unknown"
            ? shareAddress([host, peerAddress], named)
            : disposition === "dropped" || disposition === "replaced";
    });
}

export function departingControllers(cluster: ClusterFacts, owner: string, departures: Departures): RecordedNode[] {
    return droppedAmong("controller", recordedControllers(cluster, []), owner, departures);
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
        ...droppedAmong("worker", notReady, owner, departures),
        ...(kind === "worker" ? departingControllers(cluster, owner, departures) : []),
    ];
    return {
        ...exempt,
        nodeNames: [...exempt.nodeNames, ...departures.inFlight, ...dropped.map(({ nodeName }) => nodeName)],
        memberIds: [...exempt.memberIds, ...dropped.flatMap(({ memberId }) => memberIdIn(memberId) ?? [])],
    };
}
