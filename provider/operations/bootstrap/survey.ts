import type { HostView } from "../../adapters/host";
import { servesTls } from "../../adapters/host/serves-tls";
import { externalServerOf } from "../../adapters/k0s/api-address";
import { openHost } from "../../adapters/ssh/pool";
import { Deadline } from "../../basics/deadline";
import { reasonOf, recover, UNOBSERVED } from "../../basics/errors";
import type { HostOpener } from "../../cluster/shared-controller";
import { isReachable, servesCluster, type HostSurvey, type SurveyedHost } from "../../decide/join/bootstrap";
import { formatHostPort } from "../../model/addresses";
import type { NodeInputs } from "../../model/inputs";
import { parseLifecycle } from "../../model/program/intent";
import type { Run } from "../../run/run";
import { readStoredNodes } from "../inventory/lists";
import { loadHostKeys, pinnedOpenerOf } from "../reconcile/host-keys";
import { probeTarget } from "../reconcile/target";

const HANDSHAKE_SECONDS = 5;

/**
 * Pins the stored host keys, unless the control plane is new. Its nodes then void the pins at their addresses, although
 * Pulumi shows them only after the survey.
 */
export async function surveyOpenerOf(run: Run, { owner }: NodeInputs): Promise<HostOpener> {
    const stored = await readStoredNodes(run, owner);
    const components = ("nodes" in stored ? stored.nodes : []).flatMap(
        ({ resource }) => parseLifecycle(resource?.outputs["lifecycle"]).component ?? [],
    );
    await loadHostKeys(run, owner);
    return components.some((prefix) => owner.startsWith(prefix)) ? pinnedOpenerOf(run) : openHost;
}

/**
 * Looks for an existing cluster before a bootstrap: probes the first host, every listed controller and the external API
 * address.
 */
export async function surveyForCluster(
    target: HostView,
    inputs: NodeInputs,
    open: HostOpener = openHost,
): Promise<HostSurvey> {
    const otherProbes = inputs.cluster.controllers
        .filter(({ host }) => host !== inputs.host)
        .map(({ host, connection }) => tryProbeHost(open(host, connection), inputs));
    const allOtherResults = Promise.all(otherProbes);
    const targetProbe = tryProbeHost(target, inputs);
    // One running controller proves that a cluster exists, so stop waiting for the other controllers as soon as one is
    // found. Each promise below resolves to just that controller, or else to the results of all other controllers.
    const earlyResults = [targetProbe, ...otherProbes].map(async (pendingProbe) =>
        servesCluster(await pendingProbe) ? [await pendingProbe] : allOtherResults,
    );
    const [first, others] = await Promise.all([targetProbe, Promise.race(earlyResults)]);
    const shouldProbeExternalAddress = isReachable(first) && !others.some(servesCluster);
    return {
        first,
        others,
        liveExternalAddress: shouldProbeExternalAddress ? await probeExternalAddress(target, inputs) : undefined,
    };
}

export async function tryProbeHost(host: HostView, inputs: NodeInputs, seconds?: number): Promise<SurveyedHost> {
    const probe = probeTarget(host, { inputs, state: {} }, seconds);
    return recover(probe, UNOBSERVED, (error) => ({ address: host.address, unreachable: reasonOf(error) }));
}

async function probeExternalAddress(sourceHost: HostView, { k0sConfig }: NodeInputs): Promise<string | undefined> {
    const server = externalServerOf(k0sConfig);
    if (server === undefined) return undefined;
    const isLive = await servesTls(sourceHost, server, Deadline.afterSeconds(HANDSHAKE_SECONDS));
    return isLive ? formatHostPort(server) : undefined;
}
