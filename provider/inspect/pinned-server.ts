import type { KubeconfigInputs } from "../inputs/functions";
import { apiAccessOf } from "../adapters/k0s/api-address";
import { type Caller, withClusterConnection } from "./way";

/**
 * Keeps a kubeconfig's server stable if the order of the controllers can vary between runs. Moves the controller that
 * this component (`owner`) used before to the front, as long as it is still listed. The address is stored in etcd,
 * because a component resource cannot read its own state.
 */
export function withPinnedServer(
    inputs: KubeconfigInputs,
    owner: string,
    caller: Caller & { readonly skipWrites: boolean },
): Promise<KubeconfigInputs> {
    return withClusterConnection(inputs, caller, async ({ etcd, config }) => {
        if (apiAccessOf(config) === "external") return inputs;
        const { controllers } = inputs.cluster;
        const name = `kubeconfig-servers/${owner}`;
        const pinned = await etcd.kept(name);
        const first = controllers.find(({ host }) => host === pinned?.content) ?? controllers[0];
        if (first === undefined) return inputs;
        if (first.host !== pinned?.content && !caller.skipWrites) await etcd.keep(name, first.host, pinned);
        return { ...inputs, cluster: { ...inputs.cluster, controllers: [...new Set([first, ...controllers])] } };
    });
}
