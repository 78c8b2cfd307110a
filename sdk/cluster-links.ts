/**
 * Determines which cluster a node or component belongs to, without resolving any Pulumi output. The result ("links") is
 * a list of strings that identify the cluster: its controllers' addresses, and the prefix that the owner IDs of its
 * control plane's nodes share. The provider needs this for nodes that Pulumi skips, whose inputs it never sees.
 */
import { bagOf } from "../provider/model/bag";
import type { ClusterLinks } from "../provider/model/manifest";
import { sdk } from "./program-sdk";

const linksByOutput = new WeakMap<object, ClusterLinks>();

/** Records the links of a control plane's `cluster` output, for the nodes that take that output as an input. */
export function registerClusterLinks(cluster: object, links: ClusterLinks | undefined): void {
    if (links !== undefined) linksByOutput.set(cluster, links);
}

export function findClusterLinks(cluster: unknown): ClusterLinks | undefined {
    if (sdk.Output.isInstance(cluster)) return linksByOutput.get(cluster);
    const { controllers } = bagOf(cluster);
    if (!Array.isArray(controllers)) return undefined;
    const hosts = controllers.map((controller: unknown) =>
        typeof controller === "string" ? controller : bagOf(controller)["host"],
    );
    return hosts.every((host) => typeof host === "string") ? hosts : undefined;
}

/** Pass the control plane's `cluster` input as `externalCluster` only if it lists controllers besides its own hosts. */
export function buildControlPlaneLinks(
    prefix: string,
    hosts: readonly unknown[],
    externalCluster: unknown,
): ClusterLinks | undefined {
    const externalLinks = externalCluster === undefined ? [] : findClusterLinks(externalCluster);
    return externalLinks && [prefix, ...hosts.filter((host) => typeof host === "string"), ...externalLinks];
}
