/**
 * Finds the component resource (control plane or worker pool) that a node belonged to. If a user removes w1 from a
 * pool's `hosts`, Pulumi passes only w1's stored state to `delete`. The provider needs the pool too, for example to
 * apply the pool's current `drain` settings.
 *
 * The match is based on names. For the `hosts` key `w1` in a pool named `pool`:
 *
 * - The pool's `prefix` is `org/project/stack/<pool type>::pool-`.
 * - The node's `owner`, which identifies its resource, is `org/project/stack/<pool type>::pool-w1`.
 * - The node's state records the prefix in `lifecycle.component`.
 *
 * Two cases need more evidence. State from pulumi-mke 0.2.0 and earlier ("legacy state") has no `lifecycle.component`.
 * And renaming a component with a Pulumi alias changes its prefix.
 */
import { haveCommonAddress } from "../model/addresses";
import { findKeyInComponent } from "../model/program/intent";
import { inputsFromOutputs, type NodeOutputs } from "../state/outputs";

/** A component that the current program declares. */
export interface CandidateComponent {
    readonly prefix: string;
    readonly hosts: readonly { readonly host?: string | undefined }[];
    /** Set for a control plane once Pulumi has diffed one of its existing controllers. */
    readonly clusterId?: unknown;
}

/**
 * Returns the node's component, or undefined if there is no match or the node's name is ambiguous.
 * `isHostStillDeclared` reports whether the program still uses the node's host. If so, the node may merely have been
 * renamed, so it does not count as removed from a renamed control plane.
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

/** True if the node belongs to the component under the component's current name. */
function isChild(node: NodeOutputs, { prefix, clusterId }: CandidateComponent): boolean {
    // The usual case: `lifecycle.component` or the node's name identifies the component.
    if (findKeyInComponent(prefix, node) !== undefined) return true;
    if (node.role === "worker" || node.lifecycle?.component !== undefined) return false;
    // This is a controller with legacy state. Its cluster ID decides, because a cluster has only one control plane.
    return node.owner.startsWith(prefix) && clusterId === node.clusterId;
}

/**
 * True if the controller belonged to this control plane before the control plane was renamed.
 *
 * For example, one update renames the control plane and shrinks its hosts from c1, c2, c3 to c1, c2. The alias renames
 * c1 and c2, but c3 keeps the old prefix. So c3 is matched by the addresses in its stored `cluster.controllers`. That
 * list must contain both c3 and a current host of the control plane (c1 or c2).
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
 * True if the name of a worker with legacy state also fits another component. For example, `worker-gpu-a` could be host
 * `gpu-a` of the pool `worker`, or host `a` of the pool `worker-gpu`. The name is unambiguous if the part after the
 * prefix is the node's address.
 */
function isAmbiguous(
    { role, owner, host, lifecycle }: NodeOutputs,
    { prefix }: CandidateComponent,
    components: readonly CandidateComponent[],
): boolean {
    if (role !== "worker" || lifecycle?.component !== undefined || owner === prefix + host) return false;
    return components.some((other) => other.prefix !== prefix && owner.startsWith(other.prefix));
}
