import type { KubeconfigInputs } from "../inputs/functions";
import { apiAccessOf } from "../adapters/k0s/api-address";
import { type Asker, throughCluster } from "./way";

/**
 * For controllers that arrive in no meaningful order. Puts the one first that this owner's kubeconfig has used so far, for as long as it
 * is listed. A component cannot read its own state, so etcd holds that address, beside the kubeconfig's certificate.
 */
export function withPinnedServer(
    inputs: KubeconfigInputs,
    owner: string,
    asker: Asker & { readonly onlyLook: boolean },
): Promise<KubeconfigInputs> {
    return throughCluster(inputs, asker, async ({ etcd, config }) => {
        if (apiAccessOf(config) === "external") return inputs;
        const { controllers } = inputs.cluster;
        const name = `kubeconfig-servers/${owner}`;
        const pinned = await etcd.kept(name);
        const first = controllers.find(({ host }) => host === pinned?.content) ?? controllers[0];
        if (first === undefined) return inputs;
        if (first.host !== pinned?.content && !asker.onlyLook) await etcd.keep(name, first.host, pinned);
        return { ...inputs, cluster: { ...inputs.cluster, controllers: [...new Set([first, ...controllers])] } };
    });
}
