import type { KubeconfigInputs } from "../inputs/query-inputs";
import { apiAccessOf } from "../adapters/k0s/api-address";
import { type CallerOptions, withClusterConnection } from "./cluster-connection";

/**
 * Keeps the `server` of a generated kubeconfig stable. The kubeconfig points at the first listed controller, so
 * reordering [c1, c2] to [c2, c1] would change the kubeconfig. This function remembers ("pins") c1, and moves c1 back
 * to the front for as long as c1 is listed.
 *
 * The pinned address is stored in etcd, because a Pulumi component resource cannot read its own state. `owner` is the
 * ID of the calling component. `skipWrites` is true in a preview.
 */
export function withPinnedServer(
    inputs: KubeconfigInputs,
    owner: string,
    caller: CallerOptions & { readonly skipWrites: boolean },
): Promise<KubeconfigInputs> {
    return withClusterConnection(inputs, caller, async ({ etcd, config }) => {
        // With `spec.api.externalAddress`, the kubeconfig points at that address instead of a controller.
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
