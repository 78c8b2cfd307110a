import { apiAccessOf, apiServerOf } from "../adapters/k0s/api-address";
import { kubeconfigText } from "../adapters/kube/kubeconfig";
import { prefixedLog } from "../basics/log";
import { withPort } from "../model/addresses";
import type { ClusterConnection } from "../cluster/helper";
import type { KubeconfigInputs } from "../inputs/functions";
import { credentialsFor } from "./credentials";
import { type Asker, throughCluster } from "./way";

/**
 * The text of a kubeconfig (secret): the same in every run. `onlyLook`: nothing is written, and undefined is a certificate that
 * has to be made first. `warn` receives warnings; default `tell`.
 */
export function kubeconfigOf(
    inputs: KubeconfigInputs,
    asker: Asker & { readonly onlyLook: boolean; readonly warn?: (line: string) => void },
): Promise<string | undefined> {
    return throughCluster(inputs, asker, async (cluster, deadline) => {
        const credentials = await credentialsFor(cluster, inputs, { onlyLook: asker.onlyLook, deadline });
        if (credentials === undefined) return undefined;
        const { server, warning } = chooseServer(cluster, inputs);
        if (warning !== undefined) prefixedLog(asker.name, asker.warn ?? asker.tell).line(warning, "quiet");
        return kubeconfigText({
            ...credentials,
            server,
            cluster: `mke-${cluster.helperFacts.clusterId}`,
            user: inputs.user ?? "admin",
        });
    });
}

interface ServerChoice {
    /** URL. */
    readonly server: string;
    readonly warning?: string;
}

/**
 * `server`, else the external address, else the first listed controller. Controllers are tried in order, so any other helper
 * means that the first was skipped. Only `failover` then changes the server: a new text can replace a Kubernetes provider.
 */
function chooseServer({ config, apiPort, helper }: ClusterConnection, inputs: KubeconfigInputs): ServerChoice {
    if (inputs.server !== undefined) return { server: inputs.server };
    const [first] = inputs.cluster.controllers;
    if (apiAccessOf(config) === "external" || first === undefined)
        return { server: `https://${withPort(apiServerOf(config, ""))}` };
    const host = inputs.failover ? helper.address : first.host;
    const server = `https://${withPort({ host, port: apiPort })}`;
    if (host === helper.address) return { server };
    const warning =
        `the kubeconfig points at controller ${host}, which was just skipped, so requests that use it may fail. ` +
        `To use ${helper.address} instead, set \`failover\` (\`kubeconfigFailover\` on MkeControlPlane) or \`server\`. ` +
        "Set `clusterIdentifier` on a Kubernetes provider first, or a changed kubeconfig can replace everything it deployed.";
    return { server, warning };
}
