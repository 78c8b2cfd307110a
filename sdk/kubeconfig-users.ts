/** Finds the Kubernetes providers that a change of a kubeconfig's server would replace (safety.md 44). */
import {
    isKubernetesProvider,
    listStoredKubeconfigs,
    type StoredKubeconfig,
} from "../provider/model/program/kubernetes-providers";
import { nameOfUrn } from "../provider/model/program/selection";
import { oncePerRun } from "./program-run";
import { isMocked, watchDeclarations } from "./sdk-internals";
import { listDeclaredClusterIds } from "./stored-cluster";
import { readStoredState } from "./stored-state";

/** `hasIdentifier` is by the name of each provider that the program has declared since its first request. */
const usage = oncePerRun(() => ({ requestCount: 0, hasIdentifier: new Map<string, boolean>() }));

export function noteKubeconfigRequest(): void {
    if (isMocked() || ++usage().requestCount > 1) return;
    const { hasIdentifier } = usage();
    watchDeclarations(({ type, name, props }) => {
        if (type !== "pulumi:providers:kubernetes") return;
        hasIdentifier.set(name, hasIdentifier.get(name) === true || props["clusterIdentifier"] !== undefined);
    });
}

const readAllKubeconfigs = oncePerRun(async () => listStoredKubeconfigs(await readStoredState()));

/** A provider that loses its identifier in this run, as in a revert, is unpinned too. */
export async function readStoredKubeconfigs(): Promise<StoredKubeconfig[]> {
    const { hasIdentifier } = usage();
    const stored = (await readAllKubeconfigs()).map((one) =>
        isKubernetesProvider(one.urn) && hasIdentifier.get(nameOfUrn(one.urn)) === false
            ? { ...one, isOfUnpinnedProvider: true }
            : one,
    );
    // The others only tell several requests apart. After a failed run, they may be older than a provider's.
    return stored.filter(({ isOfUnpinnedProvider }) => isOfUnpinnedProvider || usage().requestCount > 1);
}

/** For a node's `intent`. Waits for the rest of the declarations that the program makes synchronously. */
export async function findUnpinnedKubeconfigs(): Promise<StoredKubeconfig[] | undefined> {
    await Promise.resolve();
    if (usage().requestCount === 0) return undefined;
    const unpinned = (await readStoredKubeconfigs()).filter(({ isOfUnpinnedProvider }) => isOfUnpinnedProvider);
    const isUndeclared = ({ urn }: StoredKubeconfig): boolean => !usage().hasIdentifier.has(nameOfUrn(urn));
    // The program may drop a provider along with its cluster. If the cluster stays, the provider may be declared later.
    const clusterIds = unpinned.some(isUndeclared) ? await listDeclaredClusterIds() : [];
    return unpinned.filter((kubeconfig) => !isUndeclared(kubeconfig) || clusterIds.includes(kubeconfig.clusterId));
}
