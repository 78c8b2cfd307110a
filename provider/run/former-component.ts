/** Which component a stored node belonged to. State of 0.2.0 and earlier does not record it, and an alias can rename it. */
import { shareAddress } from "../model/addresses";
import { keyIn } from "../model/intent";
import { inputsOf, type NodeOutputs } from "../state/outputs";

export interface Candidate {
    readonly prefix: string;
    readonly hosts: readonly { readonly host?: string | undefined }[];
    /** Of a control plane whose stored nodes have been seen. */
    readonly clusterId?: unknown;
}

/** Undefined unless exactly one component fits. `isKept`: the program still has the node's host. */
export function formerComponent<C extends Candidate>(
    node: NodeOutputs,
    components: readonly C[],
    isKept: () => boolean,
): C | undefined {
    const [parent, ...others] = components.filter((component) => isChild(node, component));
    if (parent === undefined) return components.find((component) => wasSibling(node, component) && !isKept());
    return others.length > 0 || isAmbiguous(node, parent, components) ? undefined : parent;
}

/** In state without a recorded component, the cluster settles an ambiguous name: it has one control plane. */
function isChild(node: NodeOutputs, { prefix, clusterId }: Candidate): boolean {
    if (keyIn(prefix, node) !== undefined) return true;
    if (node.role === "worker" || node.lifecycle?.component !== undefined) return false;
    return node.owner.startsWith(prefix) && clusterId === node.clusterId;
}

/** An alias renames only the children that stay. A controller that was dropped meanwhile still lists them as its siblings. */
function wasSibling(node: NodeOutputs, { hosts, clusterId }: Candidate): boolean {
    if (node.role === "worker" || clusterId !== node.clusterId || node.lifecycle?.component === undefined) return false;
    const listed = hosts.flatMap(({ host }) => host ?? []);
    const siblings = inputsOf(node).cluster.controllers.map(({ host }) => host);
    return shareAddress(siblings, [node.host]) && shareAddress(siblings, listed);
}

/** Without a recorded component, `worker-gpu-a` fits the pools `worker` and `worker-gpu`, unless its key is its address. */
function isAmbiguous(
    { role, owner, host, lifecycle }: NodeOutputs,
    { prefix }: Candidate,
    components: readonly Candidate[],
): boolean {
    if (role !== "worker" || lifecycle?.component !== undefined || owner === prefix + host) return false;
    return components.some((other) => other.prefix !== prefix && owner.startsWith(other.prefix));
}
