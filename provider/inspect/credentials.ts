import { createPrivateKey, X509Certificate } from "node:crypto";
import type { ClientCertificate } from "../adapters/kube";
import { type KubeCredentials, readKubeCredentials } from "../adapters/kube/credentials";
import { ApiError } from "../basics/errors";
import { sha256Hex } from "../basics/hash";
import type { ClusterConnection } from "../cluster/helper";
import type { KubeconfigInputs } from "../inputs/query-inputs";
import { CertificateStore, type StoreOptions } from "./certificate-store";

type ClientSpec = Pick<KubeconfigInputs, "user" | "groups" | "expiresAfter">;

const SECONDS_PER_HOUR = 3600;
/** The write to etcd is a compare-and-swap, which can lose to another client. Repeated conflicts are unlikely. */
const MAX_STORE_ATTEMPTS = 3;

/**
 * Returns the client's certificate, which stays the same for all callers and controllers until it is due for renewal.
 * It is stored in etcd, because k0s issues a different admin certificate on each controller and at each start.
 *
 * With `skipWrites`, nothing is issued or stored, and the result is undefined if a certificate would have to be issued.
 */
export async function getOrIssueCredentials(
    cluster: ClusterConnection,
    client: ClientSpec,
    options: StoreOptions,
): Promise<KubeCredentials | undefined> {
    const { skipWrites, deadline } = options;
    // The helper is the controller through which the cluster is accessed.
    const { helperController, helperControllerFacts, kube } = cluster;
    const { ca, cert, key } = await readKubeCredentials(helperController, helperControllerFacts.dataDir, deadline);
    const adminCertificate = client.user === undefined ? { cert, key } : undefined;
    const store = await CertificateStore.open(cluster, options);
    const name = entryNameOf(client);
    for (let attempt = 1; attempt <= MAX_STORE_ATTEMPTS; attempt += 1) {
        const { content = "", entry } = await store.read(name);
        const storedCertificate = parseClientCertificate(content);
        if (
            storedCertificate !== undefined &&
            !isDueForRenewal(storedCertificate.cert, { ca, now: kube.now(), replacementCert: adminCertificate?.cert })
        )
            return { ca, ...storedCertificate };
        if (skipWrites) return adminCertificate && { ca, ...adminCertificate };
        const { user = "", groups, expiresAfter } = client;
        const subject = { user, groups, lifetimeSeconds: Math.round(expiresAfter * SECONDS_PER_HOUR) };
        const newCertificate = adminCertificate ?? (await kube.certificates.issue(subject, deadline));
        if (await store.replace(name, JSON.stringify(newCertificate), entry)) return { ca, ...newCertificate };
    }
    throw new ApiError({
        stage: "storing a client certificate",
        host: helperController.address,
        what: `another client changed the certificate in etcd during each of ${MAX_STORE_ATTEMPTS} attempts`,
        kind: "api-busy",
    });
}

/** It covers `expiresAfter`, so that changing the lifetime issues a new certificate immediately. */
function entryNameOf({ user, groups, expiresAfter }: ClientSpec): string {
    if (user === undefined) return "admin";
    const client = JSON.stringify([user, [...new Set(groups)].sort(), expiresAfter]);
    return sha256Hex(client);
}

/**
 * Parses a stored certificate and key. Returns undefined if they are malformed or do not match, so that the caller
 * replaces them.
 */
export function parseClientCertificate(content: string): ClientCertificate | undefined {
    try {
        const { cert, key } = JSON.parse(content) as Partial<Record<keyof ClientCertificate, unknown>>;
        if (typeof cert !== "string" || typeof key !== "string") return undefined;
        return new X509Certificate(cert).checkPrivateKey(createPrivateKey(key)) ? { cert, key } : undefined;
    } catch {
        return undefined;
    }
}

/**
 * True if the certificate must be replaced: it is not signed by this cluster's CA, or half its lifetime has passed. In
 * the second case it is kept if the available replacement (`replacementCert`) would expire no later. `now` is the API
 * server's time, in milliseconds since the epoch.
 */
export function isDueForRenewal(
    cert: string,
    {
        ca,
        now,
        replacementCert,
    }: { readonly ca: string; readonly now: number; readonly replacementCert: string | undefined },
): boolean {
    const certificate = new X509Certificate(cert);
    if (!certificate.verify(new X509Certificate(ca).publicKey)) return true;
    const expiresAt = expiryOf(certificate);
    if (now < (Date.parse(certificate.validFrom) + expiresAt) / 2) return false;
    return replacementCert === undefined || expiryOf(new X509Certificate(replacementCert)) > expiresAt;
}

function expiryOf({ validTo }: X509Certificate): number {
    return Date.parse(validTo);
}
