/**
 * Pulumi replaces a provider of `@pulumi/kubernetes`, and with it every object that the provider has deployed, if its
 * `clusterIdentifier` changes or is unknown. A provider is "unpinned" until a run has stored that input. Pulumi then
 * replaces it if the kubeconfig's server changes, or if the kubeconfig is unknown.
 */
import { asString, isList, isObject } from "../raw-object";
import type { StoredResource } from "./stack-state";

/** A kubeconfig of `getKubeconfig` in the state. */
export interface StoredKubeconfig {
    /** The resource that has it. */
    readonly urn: string;
    readonly clusterId: string;
    readonly server: string;
    readonly isOfUnpinnedProvider: boolean;
}

export const IDENTIFIER_LINE = "clusterIdentifier: mke.getClusterOutput({ cluster }).id";

/** The start of the cluster entry that `renderKubeconfig` writes. */
const CLUSTER_ENTRY = /name: mke-(\S+)\s+cluster:\s+server: (\S+)/;

/** False for a default provider, whose kubeconfig comes from the stack's configuration, and so follows no node. */
export function isKubernetesProvider(urn: string): boolean {
    return /(::|\$)pulumi:providers:kubernetes::(?!default_\d)/.test(urn);
}

/** Requires decrypted outputs. A provider's outputs repeat its inputs. */
export function listStoredKubeconfigs(resources: readonly StoredResource[]): StoredKubeconfig[] {
    return resources.flatMap(({ urn, outputs }) =>
        stringsIn(outputs).flatMap((text) => {
            const [, clusterId, server] = CLUSTER_ENTRY.exec(text) ?? [];
            const isOfUnpinnedProvider = isKubernetesProvider(urn) && outputs["clusterIdentifier"] === undefined;
            return clusterId && server ? { urn, clusterId, server, isOfUnpinnedProvider } : [];
        }),
    );
}

/**
 * The kubeconfig of an unpinned provider that `server` would change. A program may request several kubeconfigs. If the
 * state has one with this server, that is the previous result of the same request, and nothing changes.
 */
export function findChangedKubeconfig(
    stored: readonly StoredKubeconfig[],
    { clusterId, server }: Pick<StoredKubeconfig, "clusterId" | "server">,
): StoredKubeconfig | undefined {
    const ofCluster = stored.filter((kubeconfig) => kubeconfig.clusterId === clusterId);
    const isUnchanged = ofCluster.some((kubeconfig) => kubeconfig.server === server);
    return isUnchanged ? undefined : ofCluster.find(({ isOfUnpinnedProvider }) => isOfUnpinnedProvider);
}

function stringsIn(value: unknown): string[] {
    return isObject(value) || isList(value) ? Object.values(value).flatMap(stringsIn) : [asString(value) ?? []].flat();
}
