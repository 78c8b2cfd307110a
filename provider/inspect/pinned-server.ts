import type { KubeconfigInputs } from "../inputs/query-inputs";
import { apiAccessOf } from "../adapters/k0s/api-address";
import { type CallerOptions, withClusterConnection } from "./cluster-connection";

/**
 * A kubeconfig points at the first listed controller, so it would change whenever the list is reordered. To prevent
 * that, this moves the previously used controller to the front, if it is still listed. Its address is stored in etcd
 * under `owner`, the ID of the calling Pulumi component, because a component cannot read its own state.
 */
export function withPinnedServer(
    inputs: KubeconfigInputs,
    owner: string,
    caller: CallerOptions & { readonly skipWrites: boolean },
): Promise<KubeconfigInputs> {
    return withClusterConnection(inputs, caller, async ({ etcd, config }) => {
        if (apiAccessOf(config) === "external") return inputs;
        const { controllers } = inputs.cluster;
        const storageKey = `kubeconfig-servers/${owner}`;
        const pinnedEntry = await etcd.getValue(storageKey);
        const preferredController = controllers.find(({ host }) => host === pinnedEntry?.content) ?? controllers[0];
        if (preferredController === undefined) return inputs;
        if (preferredController.host !== pinnedEntry?.content && !caller.skipWrites)
            await etcd.compareAndSwap(storageKey, preferredController.host, pinnedEntry);
        return {
            ...inputs,
            cluster: { ...inputs.cluster, controllers: [...new Set([preferredController, ...controllers])] },
        };
    });
}
