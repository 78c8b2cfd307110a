/**
 * Determines which cluster a node or component belongs to, without resolving any output. The result ("links") lists the
 * controllers' addresses and the ID prefix of the control plane. The provider needs it for nodes that Pulumi skips,
 * whose inputs it never sees.
 */
import { bagOf } from "../provider/model/bag";
import type { Links } from "../provider/model/manifest";
import { sdk } from "./program-sdk";

const byOutput = new WeakMap<object, Links>();

/** Records the links of a control plane's `cluster` output, so that `linksOf` finds them for nodes that receive it. */
export function linkOutput(cluster: object, links: Links | undefined): void {
    if (links !== undefined) byOutput.set(cluster, links);
}

export function linksOf(cluster: unknown): Links | undefined {
    if (sdk.Output.isInstance(cluster)) return byOutput.get(cluster);
    const { controllers } = bagOf(cluster);
    if (!Array.isArray(controllers)) return undefined;
    const hosts = controllers.map((one: unknown) => (typeof one === "string" ? one : bagOf(one)["host"]));
    return hosts.every((host) => typeof host === "string") ? hosts : undefined;
}

/** Pass the control plane's `cluster` input as `others` only if it lists controllers besides its own hosts. */
export function linksOfControlPlane(prefix: string, hosts: readonly unknown[], others: unknown): Links | undefined {
    const named = others === undefined ? [] : linksOf(others);
    return named && [prefix, ...hosts.filter((host) => typeof host === "string"), ...named];
}
