import { createHash, createPrivateKey, X509Certificate } from "node:crypto";
import type { ClientCertificate } from "../adapters/kube";
import { readKubeCredentials } from "../adapters/kube/credentials";
import type { Deadline } from "../basics/deadline";
import { ApiError } from "../basics/errors";
import type { ClusterConnection } from "../cluster/helper";
import type { KubeconfigInputs } from "../inputs/functions";

type Client = Pick<KubeconfigInputs, "user" | "groups" | "expiresAfter">;

/** All values are PEM-encoded. */
export interface Credentials extends ClientCertificate {
    readonly ca: string;
}

const HOUR = 3600;
/** The write to etcd is a compare-and-swap, which can lose to another client. Repeated conflicts are unlikely. */
const ATTEMPTS = 3;

/**
 * Returns the client's certificate, which stays the same for all callers and controllers until it is due for renewal.
 * It is stored in etcd, because k0s issues a different admin certificate on each controller and at each start.
 *
 * With `skipWrites`, nothing is issued or stored, and the result is undefined if a certificate would have to be issued.
 */
export async function credentialsFor(
    cluster: ClusterConnection,
    client: Client,
    { skipWrites, deadline }: { readonly skipWrites: boolean; readonly deadline: Deadline },
): Promise<Credentials | undefined> {
    const { helper, helperFacts, kube, etcd } = cluster;
    const { ca, cert, key } = await readKubeCredentials(helper, helperFacts.dataDir, deadline);
    const admin = client.user === undefined ? { cert, key } : undefined;
    const name = storageKeyOf(client);
    for (let attempt = 1; attempt <= ATTEMPTS; attempt += 1) {
        const before = await etcd.kept(name);
        const kept = before && clientIn(before.content);
        if (kept !== undefined && !isDue(kept.cert, { ca, now: kube.now(), next: admin?.cert })) return { ca, ...kept };
        if (skipWrites) return admin && { ca, ...admin };
        const next = admin ?? (await issue(cluster, client, deadline));
        if (await etcd.keep(name, JSON.stringify(next), before)) return { ca, ...next };
    }
    throw new ApiError({
        stage: "storing a client certificate",
        host: helper.address,
        what: `another client changed the certificate in etcd during each of ${ATTEMPTS} attempts`,
        retryable: true,
    });
}

function issue(
    { kube }: ClusterConnection,
    { user = "", groups, expiresAfter }: Client,
    deadline: Deadline,
): Promise<ClientCertificate> {
    return kube.certificates.issue({ user, groups, seconds: Math.round(expiresAfter * HOUR) }, deadline);
}

/**
 * The certificate's key in etcd. It covers `expiresAfter`, so that changing the lifetime issues a new certificate
 * immediately.
 */
function storageKeyOf({ user, groups, expiresAfter }: Client): string {
    if (user === undefined) return "kubeconfigs/admin";
    const client = JSON.stringify([user, [...new Set(groups)].sort(), expiresAfter]);
    return `kubeconfigs/${createHash("sha256").update(client).digest("hex")}`;
}

/**
 * Parses a stored certificate and key. Returns undefined if they are malformed or do not match, so that the caller
 * replaces them.
 */
export function clientIn(content: string): ClientCertificate | undefined {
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
 * the second case it is kept if the available replacement (`next`) would expire no later. `now` is the API server's
 * time, in milliseconds since the epoch.
 */
export function isDue(
    cert: string,
    { ca, now, next }: { readonly ca: string; readonly now: number; readonly next: string | undefined },
): boolean {
    const certificate = new X509Certificate(cert);
    if (!certificate.verify(new X509Certificate(ca).publicKey)) return true;
    const end = expiryOf(certificate);
    if (now < (Date.parse(certificate.validFrom) + end) / 2) return false;
    return next === undefined || expiryOf(new X509Certificate(next)) > end;
}

function expiryOf({ validTo }: X509Certificate): number {
    return Date.parse(validTo);
}
