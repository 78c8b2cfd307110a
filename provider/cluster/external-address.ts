/** Finds out which controllers respond at the external address. Each has a serving certificate of its own. */
import type { HostView } from "../adapters/host";
import { servedCertificate } from "../adapters/host/serves-tls";
import { externalServerOf, type HostPort } from "../adapters/k0s/api-address";
import { Deadline } from "../basics/deadline";
import { optional } from "../basics/optional";
import { controllerAddresses, type Responders, withPort } from "../model/addresses";
import type { ClusterFacts, Member } from "../model/cluster";
import type { ClusterConnection } from "./controller";

const HANDSHAKE_TIMEOUT = 3000;
/** A host makes up to `ROUNDS` times `CONNECTIONS` handshakes, which miss one of three targets in 1 of 17,000 cases. */
const [ROUNDS, CONNECTIONS] = [8, 3];

export interface Sampling {
    readonly cluster: ClusterConnection;
    readonly clusterFacts: ClusterFacts;
    /** Several, because a balancer without hairpin support drops a connection that it sends back to its source. */
    readonly sources: readonly HostView[];
}

/** Connects to the external address until the result `suffices`, or until all sources have been tried. */
export async function sampleResponders(
    { cluster, clusterFacts, sources }: Sampling,
    suffices: (responders: Responders) => boolean,
): Promise<Responders> {
    const external = externalServerOf(cluster.config);
    if (external === undefined) return [];
    const known = await Promise.all(
        clusterFacts.members.map(async (member) => ({
            id: member.id,
            certificate: await certificateOf(member, cluster, clusterFacts),
        })),
    );
    const memberWith = (served: string): bigint[] => {
        const ids = known.filter(({ certificate }) => certificate === served).map(({ id }) => id);
        return ids.length === 1 ? ids : [];
    };
    const responders: bigint[][] = [];
    for (const source of sources) {
        const ids: bigint[] = [];
        responders.push(ids);
        // Two rounds without a response show that this source has no access.
        for (let round = 0; round < (ids.length === 0 ? 2 : ROUNDS); round += 1) {
            ids.push(...(await handshakes(source, external)).flatMap(memberWith));
            if (suffices(responders)) return responders;
        }
    }
    return responders;
}

/** A warning if the external address leads to no API server from any of these hosts. */
export async function externalAddressWarnings(
    { config }: ClusterConnection,
    sources: readonly HostView[],
): Promise<string[]> {
    const external = externalServerOf(config);
    if (external === undefined) return [];
    for (const source of sources) if ((await handshakes(source, external)).length > 0) return [];
    const from = [...new Set(sources.map(({ address }) => address))].join(" and ");
    return [
        `spec.api.externalAddress (${withPort(external)}) reaches no API server from ${from}. Check the load balancer's targets, ` +
            "unless it is known to drop connections from its own targets.",
    ];
}

async function certificateOf(
    member: Member,
    { helper, apiPort }: ClusterConnection,
    facts: ClusterFacts,
): Promise<string | undefined> {
    if (member.health === "unhealthy") return undefined;
    for (const host of new Set(controllerAddresses(facts, [member]))) {
        const certificate = await handshake(helper, { host, port: apiPort });
        if (certificate !== undefined) return certificate;
    }
    return undefined;
}

async function handshakes(source: HostView, address: HostPort): Promise<string[]> {
    const results = await Promise.all(Array.from({ length: CONNECTIONS }, () => handshake(source, address)));
    return results.filter((certificate) => certificate !== undefined);
}

function handshake(source: HostView, address: HostPort): Promise<string | undefined> {
    return optional(servedCertificate(source, address, Deadline.after(HANDSHAKE_TIMEOUT)));
}
