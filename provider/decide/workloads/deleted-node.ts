/** A host keeps its data after `kubectl delete node`. The checks for losses then get a stand-in for the Node. */
import type { NodeObject } from "../../model/cluster";
import type { PersistentVolume } from "../../model/drains/workloads";
import type { HostFacts } from "../../model/host";
import type { Role } from "../../model/inputs";
import { ownershipMarkerOf } from "../identity/identity";
import { HOSTNAME_LABEL, isLocalTo, mayBeOn } from "./volumes";

const NAME_FIELD = "metadata.name";

/** Undefined if the host has not run pods: it has no kubelet, or has never finished its join. */
export function standInFor(host: HostFacts, name: string, role: Role): NodeObject | undefined {
    if (role === "controller" || ownershipMarkerOf(host)?.operation?.kind === "add") return undefined;
    const { machineId, addresses } = host;
    const status = { ready: false, readySince: 0, unschedulable: false, kubeletPort: undefined, taints: [] };
    const metadata = { name, uid: "", resourceVersion: "", labels: { [HOSTNAME_LABEL]: name }, annotations: {} };
    return { ...metadata, ...status, machineId, addresses };
}

export function isStandIn({ uid }: NodeObject): boolean {
    return uid === "";
}

/**
 * The Node's labels are gone, so a local volume may be on its host unless another Node accounts for it. A directory can
 * be checked on the host, and so is ruled out only by an affinity for another Node's name.
 */
export function mayHaveBeenOn(standIn: NodeObject, volume: PersistentVolume, nodes: readonly NodeObject[]): boolean {
    const holders = nodes.filter((node) => mayBeOn(node, volume));
    if (volume.hostPath === undefined) return holders.length === 0 && isLocalTo(standIn, volume, []);
    const namesNodes = volume.nodeSelectorTerms.flat().some(({ key }) => key === HOSTNAME_LABEL || key === NAME_FIELD);
    return !namesNodes || holders.length === 0 || mayBeOn(standIn, volume);
}

/** The volume with an affinity that selects the stand-in. A volume without an affinity may be on any Node. */
export function pinnedTo({ name }: NodeObject, volume: PersistentVolume): PersistentVolume {
    if (volume.nodeSelectorTerms.length === 0) return volume;
    return { ...volume, nodeSelectorTerms: [[{ key: NAME_FIELD, operator: "In", values: [name] }]] };
}
