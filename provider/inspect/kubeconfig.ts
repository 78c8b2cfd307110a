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
import { findChangedKubeconfig, IDENTIFIER_LINE, type StoredKubeconfig } from "../model/program/kubernetes-providers";
import { nameOfUrn } from "../model/program/selection";
import type { ControllerAddress } from "../model/inputs";
import type { ClusterConnection } from "../cluster/helper";
import type { KubeconfigInputs } from "../inputs/query-inputs";
import { getOrIssueCredentials } from "./credentials";
import { type CallerOptions, withClusterConnection } from "./cluster-connection";
import { confirmOutage, type ListedServer, type OutageVerdict } from "./failover";
import { isJoiner } from "./stored-helpers";

interface KubeconfigOptions extends CallerOptions {
    readonly skipWrites: boolean;
    readonly warn?: (line: string) => void;
    /** The kubeconfigs in the stack's state. */
    readonly storedKubeconfigs?: readonly StoredKubeconfig[];
}

/**
 * Returns a kubeconfig, which is secret and stable between runs. With `skipWrites`, nothing is written, and the result
 * is undefined if a certificate would have to be issued. Warnings go to `warn`, or else to `onLogLine`.
 */
export function fetchKubeconfig(inputs: KubeconfigInputs, caller: KubeconfigOptions): Promise<string | undefined> {
    return withClusterConnection(inputs, caller, async (cluster, deadline) => {
        const warn = (text: string): void =>
            prefixedLog(caller.name, caller.warn ?? caller.onLogLine).line(text, "quiet");
        const { skipWrites } = caller;
        const credentials = await getOrIssueCredentials(cluster, inputs, { skipWrites, deadline, warn });
        if (credentials === undefined) return undefined;
        const { clusterId } = cluster.helperControllerFacts;
        const choice = await chooseServer(cluster, inputs, caller, deadline);
        const stored = inputs.server === undefined ? (caller.storedKubeconfigs ?? []) : [];
        const changed = findChangedKubeconfig(stored, { clusterId, server: choice.server });
        const { server, warnings = [] } = changed === undefined ? choice : keepServer(changed, choice.server);
        for (const warning of warnings) warn(warning);
        return renderKubeconfig({
            ...credentials,
            server,
            tlsServerName: inputs.tlsServerName,
            cluster: `mke-${clusterId}`,
            user: inputs.user ?? "admin",
        });
    });
}

interface ServerChoice {
    /** The API server's URL. */
    readonly server: string;
    readonly warnings?: readonly string[];
}

const CHANGE_ADVICE =
    "A changed kubeconfig can make Pulumi replace a Kubernetes provider and delete what it deployed. Before any such " +
    "change, set `clusterIdentifier` on that provider, and apply it in a `pulumi up` of its own.";

/** Another server would make Pulumi replace the provider (safety.md 44). */
function keepServer({ urn, server }: StoredKubeconfig, chosenServer: string): ServerChoice {
    const warning = formatMessage({
        what: `the kubeconfig keeps the server ${server} instead of ${chosenServer}`,
        evidence: `the Kubernetes provider ${JSON.stringify(nameOfUrn(urn))} has not stored a \`clusterIdentifier\`, so Pulumi would replace it`,
        advice: ["Give it this input. The server changes in the run after that.", `    ${IDENTIFIER_LINE}`],
    });
    return { server, warnings: [warning] };
}

/**
 * Chooses the `server` input, or else the cluster's external address, or else the first listed controller. With
 * `failover`, it passes over the controllers whose API server stays down.
 *
 * The choice must not depend on which controller SSH has reached (`helperController`), because a changed kubeconfig can
 * make Pulumi replace a Kubernetes provider.
 */
async function chooseServer(
    cluster: ClusterConnection,
    inputs: KubeconfigInputs,
    caller: CallerOptions,
    deadline: Deadline,
): Promise<ServerChoice> {
    const { config, apiPort, helperController } = cluster;
    if (inputs.server !== undefined) return { server: inputs.server };
    const controllers = apiAccessOf(config) === "external" ? [] : inputs.cluster.controllers;
    // The helper's API server has just responded, so the controllers after it are never chosen.
    const lastIndex = inputs.failover ? controllers.findIndex(({ host }) => host === helperController.address) : 0;
    const candidates = controllers.slice(0, Math.max(lastIndex, 0) + 1);
    // Concurrently, so that several outages take no longer to confirm than one.
    const checked = await Promise.all(
        candidates.map(async (controller) => {
            const listed = { host: controller.host, name: await serverNameOf(controller, config, deadline) };
            // If the helper is not listed, no listed controller could take over.
            const shouldCheck = inputs.failover && lastIndex >= 0 && listed.host !== helperController.address;
            return { ...listed, outage: shouldCheck ? await confirmOutage(cluster, listed, deadline) : undefined };
        }),
    );
    const chosen = checked.find(({ outage }) => outage?.isDown !== true) ?? checked[0];
    if (chosen === undefined) return { server: `https://${formatHostPort(apiServerOf(config, ""))}` };
    const { host, name, outage } = chosen;
    const shouldCheckTls = host === helperController.address && inputs.tlsServerName === undefined;
    const warnings = [
        describeFailover(checked.slice(0, checked.indexOf(chosen)), host),
        host === helperController.address || isJoiner(caller.stored, host) ? undefined : describeSkipped(host, outage),
        shouldCheckTls ? await findTlsWarning(cluster, name, deadline) : undefined,
    ];
    return {
        server: `https://${formatHostPort({ host: name, port: apiPort })}`,
        warnings: warnings.filter((warning) => warning !== undefined),
    };
}

/**
 * Uses `host` unchanged if it is among the certificate's SANs. It may work through a proxy, even if it does not resolve
 * on this machine.
 */
async function serverNameOf(
    { host, connection }: ControllerAddress,
    config: unknown,
    deadline: Deadline,
): Promise<string> {
    return haveCommonAddress([host], readSans(config)) ? host : await resolveServerName(host, connection, deadline);
}

function describeFailover(downServers: readonly ListedServer[], host: string): string | undefined {
    if (downServers.length === 0) return undefined;
    return formatMessage({
        what: `the kubeconfig fails over to controller ${host}`,
        evidence: downServers.map((server) => `the API server of ${server.host} stays down`),
        advice: "It changes back once that API server recovers.",
    });
}

/** `outage` is undefined without `failover`. */
function describeSkipped(host: string, outage: OutageVerdict | undefined): string {
    return formatMessage({
        what: `the kubeconfig keeps pointing at controller ${host}, which could not be queried over SSH`,
        evidence: outage?.isDown === false ? `no failover: ${outage.doubt}` : undefined,
        advice: [
            "The kubeconfig works as long as that controller's API server does. Otherwise, repair the controller.",
            CHANGE_ADVICE,
            outage === undefined
                ? "Then, to use another controller, set `failover` (`kubeconfigFailover` on MkeControlPlane) or `server`."
                : "Then, to use another controller regardless, list it first or set `server`.",
        ],
    });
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
        advice: [
            'Set `tlsServerName: "kubernetes"` (`kubeconfigTlsServerName` on MkeControlPlane, ' +
                "`--tls-server-name` on the command line).",
            CHANGE_ADVICE,
        ],
    });
}
