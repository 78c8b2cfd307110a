/** Whatever takes the `cluster` output of a control plane or of a node inherits its input `defaults`. */
import { omitUndefined } from "../provider/basics/omit-undefined";
import type { NodeArgs } from "./args";
import { sdk } from "./program-sdk";
import { internalsOf } from "./sdk-internals";

const defaultsBySource = new WeakMap<object, NodeArgs["defaults"]>();

/** `source` is a `cluster` output, or a resource from which a program may derive one with `apply`. */
export function offerDefaults(source: object, defaults: NodeArgs["defaults"]): void {
    defaultsBySource.set(source, defaults);
}

export function inheritedDefaults({
    cluster,
    defaults,
}: Pick<NodeArgs, "cluster" | "defaults">): Pick<NodeArgs, "defaults"> {
    return omitUndefined({ defaults: defaults ?? findOfferedDefaults(cluster) });
}

function findOfferedDefaults(cluster: object): NodeArgs["defaults"] {
    if (defaultsBySource.has(cluster) || !sdk.Output.isInstance(cluster)) return defaultsBySource.get(cluster);
    return [...internalsOf(cluster).resources()].map((resource) => defaultsBySource.get(resource)).find(Boolean);
}
