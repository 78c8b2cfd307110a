/**
 * A program may declare several clusters, so the provider must know which cluster each node belongs to. The node's
 * inputs normally show that. But if Pulumi skips a node, for example under `--target`, the provider never sees them.
 *
 * The SDK therefore sends the provider "links": strings that identify a cluster and are known without resolving any
 * Pulumi output. The links are the controllers' addresses, and the common prefix of the controllers' owner IDs. An
 * owner ID names a resource, in the form `organization/project/stack/name`.
 */
import { listedHostsOf } from "../provider/inputs/controllers";
import { objectOrEmpty } from "../provider/model/raw-object";
import type { ClusterLinks } from "../provider/model/program/manifest";
import { sdk } from "./program-sdk";

const linksByOutput = new WeakMap<object, ClusterLinks>();

/** Records the links of a control plane's `cluster` output, for the nodes that take that output as an input. */
export function registerClusterLinks(cluster: object, links: ClusterLinks | undefined): void {
    if (links !== undefined) linksByOutput.set(cluster, links);
}

/**
 * Returns the links for a `cluster` input, which is either a control plane's output or a plain object that lists the
 * controllers. Returns undefined if the links cannot be determined, for example because an address is an output.
 */
export function findClusterLinks(cluster: unknown): ClusterLinks | undefined {
    if (sdk.Output.isInstance(cluster)) return linksByOutput.get(cluster);
    if (!Array.isArray(objectOrEmpty(cluster)["controllers"])) return undefined;
    const hosts = listedHostsOf(cluster);
    return hosts.every((host) => typeof host === "string") ? hosts : undefined;
}

/**
 * Returns the links of a control plane component. `ownerIdPrefix` is the common prefix of its nodes' owner IDs.
 * Addresses in `hosts` that are Pulumi outputs are left out.
 *
 * If the component's `cluster` input lists controllers outside the component, pass that input as `externalCluster`. The
 * result then includes that input's links, or is undefined if those links cannot be determined.
 */
export function buildControlPlaneLinks(
    ownerIdPrefix: string,
    hosts: readonly unknown[],
    externalCluster: unknown,
): ClusterLinks | undefined {
    const externalLinks = externalCluster === undefined ? [] : findClusterLinks(externalCluster);
    return externalLinks && [ownerIdPrefix, ...hosts.filter((host) => typeof host === "string"), ...externalLinks];
}
