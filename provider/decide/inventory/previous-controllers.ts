/** Selects the stored controllers that lead to a node's cluster when those that the program lists do not. */
import { findKeyInComponent, parseLifecycle } from "../../model/program/intent";
import type { Declared, Inventory } from "./inventory";
import type { StoredNode } from "./stored-nodes";

interface Lists {
    readonly stored: readonly StoredNode[];
    readonly declared: Declared;
    readonly inventory: Inventory;
}

/**
 * For a node whose cluster is known, these are that cluster's. A new node gets those that the program replaces with
 * standalone controllers, so that it never joins another cluster that the stack keeps.
 */
export function selectPreviousControllers(
    { stored, declared, inventory }: Lists,
    clusterId: string | undefined,
): StoredNode[] {
    const controllers = stored.filter(leadsToCluster);
    if (clusterId !== undefined) return controllers.filter((node) => node.clusterId === clusterId);
    const awaitsStandalone = declared.nodes.some(
        ({ kind, component, progress }) => kind === "controller" && component === undefined && progress !== "joined",
    );
    const isLeaving = (node: StoredNode): boolean => {
        const { disposition } = declared.index.match("controller", node);
        // It cannot wait to learn whether an alias renames the node: the other new controllers may depend on this one.
        const isDropped = disposition === "dropped" && inventory.isUnlisted(node);
        return isDropped || disposition === "replaced" || inventory.standingOfStored(node) === "departing";
    };
    return awaitsStandalone ? ofOneCluster(controllers.filter(isLeaving)) : [];
}

/** `component` is the prefix of a control plane. */
export function selectControllersOf(component: string, stored: readonly StoredNode[]): StoredNode[] {
    const isInComponent = ({ owner, host = "", nodeName = "", resource }: StoredNode): boolean => {
        const lifecycle = parseLifecycle(resource?.outputs["lifecycle"]);
        return findKeyInComponent(component, { owner, host, nodeName, lifecycle }) !== undefined;
    };
    return ofOneCluster(stored.filter(leadsToCluster).filter(isInComponent));
}

/** An unfinished join may be a bootstrap. And a program may leave a retained cluster running, and move on to another. */
export function leadsToCluster({ kind, clusterId, resource }: StoredNode): boolean {
    const isUsable = resource !== undefined && resource.outputs["status"] !== "joining" && !resource.retainOnDelete;
    return kind === "controller" && clusterId !== undefined && isUsable;
}

function ofOneCluster(controllers: StoredNode[]): StoredNode[] {
    return new Set(controllers.map(({ clusterId }) => clusterId)).size === 1 ? controllers : [];
}
