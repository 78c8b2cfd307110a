/**
 * Finds the component resource (control plane or worker pool) that a node in the state belonged to. This must be
 * inferred: state of 0.2.0 and earlier does not record the component, and a Pulumi alias can rename it. A child's
 * `owner` (resource identity) is its component's `prefix` followed by the host's key in the component's `hosts` input.
 */
import { haveCommonAddress } from "../model/addresses";
import { findKeyInComponent } from "../model/intent";
import { inputsFromOutputs, type NodeOutputs } from "../state/outputs";

export interface CandidateComponent {
    readonly prefix: string;
    readonly hosts: readonly { readonly host?: string | undefined }[];
    /** Set for a control plane once Pulumi has diffed one of its existing controllers. */
    readonly clusterId?: unknown;
}

/**
 * Returns undefined unless exactly one component matches. `isHostStillDeclared` reports whether the program still uses
 * the node's host.
 */
export function findFormerComponent<C extends CandidateComponent>(
    node: NodeOutputs,
    components: readonly C[],
    isHostStillDeclared: () => boolean,
): C | undefined {
    const [parent, ...otherParents] = components.filter((component) => isChild(node, component));
    if (parent === undefined)
        return components.find((component) => wasChildBeforeRename(node, component) && !isHostStillDeclared());
    return otherParents.length > 0 || isAmbiguous(node, parent, components) ? undefined : parent;
}

/**
 * A controller without a recorded component is matched by name prefix and cluster ID, since a cluster has only one
 * control plane.
 */
function isChild(node: NodeOutputs, { prefix, clusterId }: CandidateComponent): boolean {
    if (findKeyInComponent(prefix, node) !== undefined) return true;
    if (node.role === "worker" || node.lifecycle?.component !== undefined) return false;
    return node.owner.startsWith(prefix) && clusterId === node.clusterId;
}

/**
 * Handles a control plane that is renamed in the same update that drops this controller. The alias renames only the
 * remaining children, so match by address: the dropped controller's stored inputs list itself and a remaining host.
 */
function wasChildBeforeRename(node: NodeOutputs, { hosts, clusterId }: CandidateComponent): boolean {
    if (node.role === "worker" || clusterId !== node.clusterId || node.lifecycle?.component === undefined) return false;
    const currentHosts = hosts.flatMap(({ host }) => host ?? []);
    const storedControllerHosts = inputsFromOutputs(node).cluster.controllers.map(({ host }) => host);
    return (
        haveCommonAddress(storedControllerHosts, [node.host]) && haveCommonAddress(storedControllerHosts, currentHosts)
    );
}

/**
 * Without a recorded component, `worker-gpu-a` could be host `gpu-a` of the pool `worker` or host `a` of `worker-gpu`.
 * The name is unambiguous if the part after the prefix is the node's address.
 */
function isAmbiguous(
    { role, owner, host, lifecycle }: NodeOutputs,
    { prefix }: CandidateComponent,
    components: readonly CandidateComponent[],
): boolean {
    if (role !== "worker" || lifecycle?.component !== undefined || owner === prefix + host) return false;
    return components.some((other) => other.prefix !== prefix && owner.startsWith(other.prefix));
}
