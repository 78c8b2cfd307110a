/**
 * Finds out which controllers respond behind `spec.api.externalAddress`. Each controller is recognised by its serving
 * certificate.
 */
import { isIP } from "node:net";
import type { HostView } from "../adapters/host";
import { fetchTlsFingerprint } from "../adapters/host/serves-tls";
import { externalServerOf, type HostPort } from "../adapters/k0s/api-address";
import { Deadline } from "../basics/deadline";
import { bestEffort } from "../basics/best-effort";
import { type AddressSample, controllerAddresses, formatHostPort } from "../model/addresses";
import type { ClusterFacts, Member } from "../model/cluster";
import type { ClusterConnection } from "./controller";

const HANDSHAKE_TIMEOUT = 3000;
const RESOLVE_TIMEOUT = 15_000;
/**
 * A host makes up to `MAX_ROUNDS` times `HANDSHAKES_PER_ROUND` handshakes, so the chance of never reaching a given
 * controller out of three is about 1 in 17,000.
 */
const MAX_ROUNDS = 8;
const HANDSHAKES_PER_ROUND = 3;

export interface SamplingContext {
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
 * `isSufficient` returns true, or when all sources have been tried.
 */
export async function sampleAddress(
    { cluster, clusterFacts, sources }: SamplingContext,
    isSufficient: (samples: readonly AddressSample[]) => boolean,
): Promise<AddressSample[]> {
    const externalServer = externalServerOf(cluster.config);
    if (externalServer === undefined) return [];
    const memberCertificates = await Promise.all(
        clusterFacts.members.map(async (member) => ({
            id: member.id,
            certificate: await fetchMemberCertificate(member, cluster, clusterFacts),
        })),
    );
    const findMemberByCertificate = (servedCertificate: string): bigint | "unknown" => {
        const [member, ...others] = memberCertificates.filter(({ certificate }) => certificate === servedCertificate);
        return member !== undefined && others.length === 0 ? member.id : "unknown";
    };
    const samples: AddressSample[] = [];
    for (const source of sources) {
        let addresses = await resolveOnHost(source, externalServer.host);
        const responding = new Set<string>();
        for (let round = 1; round <= MAX_ROUNDS && addresses.length > 0; round += 1) {
            const probes = addresses.map(async (address) => {
                const servedCertificates = await sampleCertificates(source, { ...externalServer, host: address });
                if (servedCertificates.length > 0) responding.add(address);
                return { source: source.address, address, responses: servedCertificates.map(findMemberByCertificate) };
            });
            samples.push(...(await Promise.all(probes)));
            if (isSufficient(samples)) return samples;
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
async function resolveOnHost(source: HostView, host: string): Promise<string[]> {
    if (isIP(host) !== 0) return [host];
    const addressesByName = await bestEffort(source.resolve([host], Deadline.after(RESOLVE_TIMEOUT)));
    return [...new Set(addressesByName?.get(host) ?? [host])];
}

/** A warning if the external address leads to no API server from any of these hosts. */
export async function externalAddressWarnings(
    { config }: ClusterConnection,
    sources: readonly HostView[],
): Promise<string[]> {
    const externalServer = externalServerOf(config);
    if (externalServer === undefined) return [];
    for (const source of sources) if ((await sampleCertificates(source, externalServer)).length > 0) return [];
    const sourceList = [...new Set(sources.map(({ address }) => address))].join(" and ");
    return [
        `spec.api.externalAddress (${formatHostPort(externalServer)}) reaches no API server from ${sourceList}. Check the load balancer's targets, ` +
            "unless it is known to drop connections from its own targets.",
    ];
}

/** The fingerprint of the certificate that the member's API server presents at the controller's own address. */
async function fetchMemberCertificate(
    member: Member,
    { helperController, apiPort }: ClusterConnection,
    facts: ClusterFacts,
): Promise<string | undefined> {
    if (member.health === "unhealthy") return undefined;
    for (const host of new Set(controllerAddresses(facts, [member]))) {
        const certificate = await fetchCertificate(helperController, { host, port: apiPort });
        if (certificate !== undefined) return certificate;
    }
    return undefined;
}

/** Makes one round of concurrent TLS handshakes. Returns a certificate fingerprint for each that succeeded. */
export async function sampleCertificates(source: HostView, address: HostPort): Promise<string[]> {
    const results = await Promise.all(
        Array.from({ length: HANDSHAKES_PER_ROUND }, () => fetchCertificate(source, address)),
    );
    return results.filter((certificate) => certificate !== undefined);
}

function fetchCertificate(source: HostView, address: HostPort): Promise<string | undefined> {
    return bestEffort(fetchTlsFingerprint(source, address, Deadline.after(HANDSHAKE_TIMEOUT)));
}
