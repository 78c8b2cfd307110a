/**
 * k0s issues the API server's certificate again at each start, but a worker's kubeconfig keeps the address with which it
 * joined. So an address that the program has replaced stays in `spec.api.sans` until the workers have moved
 * (safety.md 39). An annotation in k0s.yaml lists these former addresses.
 */
import { type HostPort, formatHostPort, haveCommonAddress, isSameServer } from "../../model/addresses";
import { annotationPath, readField, withField } from "../../model/settings/config-fields";
import type { RawObject } from "../../model/raw-object";
import { externalHostOf, externalServerOf, splitHostPort } from "./api-address";
import { readSans, withSans } from "./host-sans";
import { virtualAddressesOf } from "./network";
import { PORTS } from "./paths";

const ANNOTATION_PATH = annotationPath("pulumi-mke/former-addresses");

export function readFormerAddresses(config: unknown): HostPort[] {
    const annotation = readField(config, ANNOTATION_PATH);
    return typeof annotation === "string" ? annotation.split(",").map((text) => splitHostPort(text, PORTS.api)) : [];
}

/** The names that the configuration adds to the API server's certificate. */
export function listCertifiedNames(config: unknown): string[] {
    return [externalHostOf(config) ?? [], readSans(config), virtualAddressesOf(config)].flat();
}

/** Replaces the former addresses. Each has an entry of its own in `sans`, even if the program lists that name too. */
export function withFormerAddresses(config: RawObject, addresses: readonly HostPort[]): RawObject {
    const oldAddresses = readFormerAddresses(config);
    if (oldAddresses.length + addresses.length === 0) return config;
    const sans = readSans(config);
    for (const { host } of oldAddresses) if (sans.includes(host)) sans.splice(sans.lastIndexOf(host), 1);
    const configWithSans = withSans(config, [...sans, ...addresses.map(({ host }) => host)]);
    return withField(configWithSans, ANNOTATION_PATH, addresses.map(formatHostPort).join(",") || undefined);
}

/**
 * The former addresses of a configuration that changes from `before` to `after`. `workerServers` has the API server of
 * each worker, or undefined if that is not known.
 */
export function listFormerAddresses(
    before: RawObject,
    after: RawObject,
    workerServers: readonly (HostPort | undefined)[],
): HostPort[] {
    const isCertified = (config: RawObject, { host }: HostPort): boolean =>
        haveCommonAddress([host], listCertifiedNames(config));
    const mayBeInUse = (address: HostPort): boolean =>
        workerServers.some((server) => server === undefined || isSameServer(server, address));
    const candidates = [
        ...readFormerAddresses(before).filter(mayBeInUse),
        // kube-proxy and users' kubeconfigs have this one, even if no worker does.
        externalServerOf(before),
        ...workerServers.filter(
            (server) => server !== undefined && isCertified(before, server) && !isCertified(after, server),
        ),
    ].filter((address) => address !== undefined);
    return candidates
        .filter((address, index) => candidates.findIndex((other) => isSameServer(address, other)) === index)
        .filter((address) => !isSameServer(address, externalServerOf(after)));
}
