import type { HostView } from "../../adapters/host";
import { servesTls } from "../../adapters/host/serves-tls";
import { apiServerOf, externalHostOf } from "../../adapters/k0s/api-address";
import { openHost } from "../../adapters/ssh/pool";
import { Deadline } from "../../basics/deadline";
import { ConnectionError, reasonOf, TimeoutError } from "../../basics/errors";
import { responds, servesCluster, type Survey, type SurveyedHost } from "../../decide/plans/bootstrap";
import { withPort } from "../../model/addresses";
import type { NodeInputs } from "../../model/inputs";
import { probeTarget } from "../reconcile/target";

const HANDSHAKE_SECONDS = 5;

/**
 * Looks for an existing cluster before a bootstrap: probes the first host, every listed controller and the external API
 * address.
 */
export async function survey(target: HostView, inputs: NodeInputs): Promise<Survey> {
    const probes = inputs.cluster.controllers
        .filter(({ host }) => host !== inputs.host)
        .map(({ host, connection }) => probe(openHost(host, connection), inputs));
    const all = Promise.all(probes);
    const own = probe(target, inputs);
    // One running controller proves that a cluster exists, so stop waiting for the other controllers as soon as one is
    // found.
    const early = [own, ...probes].map(async (one) => (servesCluster(await one) ? [await one] : all));
    const [first, others] = await Promise.all([own, Promise.race(early)]);
    const isUndecided = responds(first) && !others.some(servesCluster);
    return { first, others, servedAt: isUndecided ? await servedAddress(target, inputs) : undefined };
}

export async function probe(host: HostView, inputs: NodeInputs, seconds?: number): Promise<SurveyedHost> {
    try {
        return await probeTarget(host, { inputs, state: {} }, seconds);
    } catch (error) {
        if (!(error instanceof ConnectionError || error instanceof TimeoutError)) throw error;
        return { address: host.address, unreachable: reasonOf(error) };
    }
}

async function servedAddress(from: HostView, { k0sConfig, host }: NodeInputs): Promise<string | undefined> {
    if (externalHostOf(k0sConfig) === undefined) return undefined;
    const server = apiServerOf(k0sConfig, host);
    return (await servesTls(from, server, Deadline.afterSeconds(HANDSHAKE_SECONDS))) ? withPort(server) : undefined;
}
