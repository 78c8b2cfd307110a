/** A node inherits the input `defaults` from the control plane whose `cluster` output it takes. */
import { omitUndefined } from "../provider/basics/omit-undefined";
import type { NodeArgs } from "./args";

const defaultsByCluster = new WeakMap<object, NodeArgs["defaults"]>();

export function offerDefaults(cluster: object, defaults: NodeArgs["defaults"]): void {
    defaultsByCluster.set(cluster, defaults);
}

export function inheritedDefaults({
    cluster,
    defaults = defaultsByCluster.get(cluster),
}: NodeArgs): Pick<NodeArgs, "defaults"> {
    return omitUndefined({ defaults });
}
