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
 * If that is unknown for a node, it is selected only if `named` (`PULUMI_MKE_REMOVE_UNREACHABLE`) lists it. Being
 * selected never justifies removing a node by itself, because a run with `--target` might skip its delete.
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
 * Exempts the nodes that this run removes from the health check of an operation. Pulumi runs deletes last and skips
 * them after a failure, so a broken node could otherwise fail an earlier operation and never be deleted. Departing
 * controllers are exempt only for operations on workers: an operation on another controller needs their etcd votes.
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
