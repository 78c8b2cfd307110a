/**
 * Finds out which controllers respond behind `spec.api.externalAddress`. Each controller is recognised by its serving
 * certificate.
 */
import { isIP } from "node:net";
import type { HostView } from "../adapters/host";
import { servedCertificate } from "../adapters/host/serves-tls";
import { externalServerOf, type HostPort } from "../adapters/k0s/api-address";
import { Deadline } from "../basics/deadline";
import { optional } from "../basics/optional";
import { type AddressSample, controllerAddresses, withPort } from "../model/addresses";
import type { ClusterFacts, Member } from "../model/cluster";
import type { ClusterConnection } from "./controller";

const HANDSHAKE_TIMEOUT = 3000;
const RESOLVE_TIMEOUT = 15_000;
/**
 * A host makes up to `ROUNDS` times `CONNECTIONS` handshakes, so the chance of never reaching a given controller out of
 * three is about 1 in 17,000.
 */
const [ROUNDS, CONNECTIONS] = [8, 3];

export interface Sampling {
    readonly cluster: ClusterConnection;
    readonly clusterFacts: ClusterFacts;
    /**
     * The hosts to connect from. Several are needed, because a load balancer without hairpin support drops a connection
     * that it sends back to its source.
     */
    readonly sources: readonly HostView[];
}

/**
 * Connects repeatedly to every IP address of the external address, and records which controllers respond. Stops when
 * `suffices` returns true, or when all sources have been tried.
 */
export async function sampleAddress(
    { cluster, clusterFacts, sources }: Sampling,
    suffices: (samples: readonly AddressSample[]) => boolean,
): Promise<AddressSample[]> {
    const external = externalServerOf(cluster.config);
    if (external === undefined) return [];
    const memberCertificates = await Promise.all(
        clusterFacts.members.map(async (member) => ({
            id: member.id,
            certificate: await certificateOf(member, cluster, clusterFacts),
        })),
    );
    const memberWith = (served: string): bigint | "unknown" => {
        const [member, ...others] = memberCertificates.filter(({ certificate }) => certificate === served);
        return member !== undefined && others.length === 0 ? member.id : "unknown";
    };
    const samples: AddressSample[] = [];
    for (const source of sources) {
        let addresses = await resolveOn(source, external.host);
        const responding = new Set<string>();
        for (let round = 1; round <= ROUNDS && addresses.length > 0; round += 1) {
            const probes = addresses.map(async (address) => {
                const served = await handshakes(source, { ...external, host: address });
                if (served.length > 0) responding.add(address);
                return { source: source.address, address, responses: served.map(memberWith) };
            });
            samples.push(...(await Promise.all(probes)));
            if (suffices(samples)) return samples;
            // Give up on IP addresses that have not responded in two rounds: this source cannot reach them.
            if (round === 2) addresses = [...responding];
        }
    }
    return samples;
}

/**
 * Resolves the name on the source host. A cloud load balancer has one IP address per zone, and an SSH port forward to
 * its name would always use the first address that accepts.
 */
async function resolveOn(source: HostView, host: string): Promise<string[]> {
    const found =
        isIP(host) === 0 ? await optional(source.resolve([host], Deadline.after(RESOLVE_TIMEOUT))) : undefined;
    return [...new Set(found?.get(host) ?? [host])];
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
