import { X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import { formatMessage } from "../basics/message";
import { apiAccessOf, apiServerOf } from "../adapters/k0s/api-address";
import { extraSansFor, readSans } from "../adapters/k0s/host-sans";
import { renderKubeconfig } from "../adapters/kube/kubeconfig";
import { resolveServerName } from "../adapters/ssh/server-name";
import type { Deadline } from "../basics/deadline";
import { prefixedLog } from "../basics/log";
import { haveCommonAddress, formatHostPort } from "../model/addresses";
import type { ClusterConnection } from "../cluster/helper";
import type { KubeconfigInputs } from "../inputs/query-inputs";
import { getOrIssueCredentials } from "./credentials";
import { type CallerOptions, withClusterConnection } from "./cluster-connection";

/**
 * Returns a kubeconfig, which is secret and stable between runs. With `skipWrites`, nothing is written, and the result
 * is undefined if a certificate would have to be issued. Warnings go to `warn`, or else to `onLogLine`.
 */
export function fetchKubeconfig(
    inputs: KubeconfigInputs,
    caller: CallerOptions & { readonly skipWrites: boolean; readonly warn?: (line: string) => void },
): Promise<string | undefined> {
    return withClusterConnection(inputs, caller, async (cluster, deadline) => {
        const credentials = await getOrIssueCredentials(cluster, inputs, { skipWrites: caller.skipWrites, deadline });
        if (credentials === undefined) return undefined;
        const { server, warning } = await chooseServer(cluster, inputs, deadline);
        if (warning !== undefined) prefixedLog(caller.name, caller.warn ?? caller.onLogLine).line(warning, "quiet");
        return renderKubeconfig({
            ...credentials,
            server,
            tlsServerName: inputs.tlsServerName,
            cluster: `mke-${cluster.helperControllerFacts.clusterId}`,
            user: inputs.user ?? "admin",
        });
    });
}

interface ServerChoice {
    /** The API server's URL. */
    readonly server: string;
    readonly warning?: string | undefined;
}

/**
 * Chooses the `server` input, or else the cluster's external address, or else the first listed controller.
 *
 * Controllers are tried in order, so if the connected controller (`helperController`) is not the first, the first was
 * unusable. Even then the server changes only with `failover`, because a changed kubeconfig can make Pulumi replace a
 * Kubernetes provider.
 */
async function chooseServer(
    cluster: ClusterConnection,
    inputs: KubeconfigInputs,
    deadline: Deadline,
): Promise<ServerChoice> {
    const { config, apiPort, helperController } = cluster;
    if (inputs.server !== undefined) return { server: inputs.server };
    const { controllers } = inputs.cluster;
    const [firstController] = controllers;
    if (apiAccessOf(config) === "external" || firstController === undefined)
        return { server: `https://${formatHostPort(apiServerOf(config, ""))}` };
    const failoverController = inputs.failover
        ? controllers.find((controller) => controller.host === helperController.address)
        : undefined;
    const { host, connection } = failoverController ?? firstController;
    // Use `host` unchanged if it is among the certificate's SANs. It may work through a proxy, even if it does not
    // resolve on this machine.
    const name = haveCommonAddress([host], readSans(config))
        ? host
        : await resolveServerName(host, connection, deadline);
    const server = `https://${formatHostPort({ host: name, port: apiPort })}`;
    if (host === helperController.address)
        return {
            server,
            warning: inputs.tlsServerName === undefined ? await findTlsWarning(cluster, name, deadline) : undefined,
        };
    const warning = formatMessage({
        what: `the kubeconfig points at controller ${host}, which was just skipped, so requests that use it may fail`,
        advice: [
            `To use ${helperController.address} instead, set \`failover\` (\`kubeconfigFailover\` on ` +
                "MkeControlPlane) or `server`.",
            "Set `clusterIdentifier` on a Kubernetes provider first, or a changed kubeconfig can replace " +
                "everything it deployed.",
        ],
    });
    return { server, warning };
}

/**
 * Warns if the API server's certificate does not cover `name`. This is not an error, because the certificate is
 * reissued only when k0s restarts.
 */
async function findTlsWarning(
    { helperController, helperControllerFacts }: ClusterConnection,
    name: string,
    deadline: Deadline,
): Promise<string | undefined> {
    const [san] = extraSansFor(name, helperControllerFacts.addresses);
    // No SAN is returned for a name that k0s adds to the certificate itself, or that cannot be a SAN.
    if (!san) return undefined;
    const pem = await helperController.readFile(`${helperControllerFacts.dataDir}/pki/server.crt`, deadline);
    if (!pem) return undefined;
    const certificate = new X509Certificate(pem);
    const matchingSan = isIP(san) === 0 ? certificate.checkHost(san) : certificate.checkIP(san);
    if (matchingSan !== undefined) return undefined;
    return formatMessage({
        what: `the API server's certificate does not name ${name}, so the kubeconfig will fail TLS verification`,
        advice:
            'Set `tlsServerName: "kubernetes"` (`kubeconfigTlsServerName` on MkeControlPlane, ' +
            "`--tls-server-name` on the command line).",
    });
}
