import { createHash, createPrivateKey, X509Certificate } from "node:crypto";
import type { ClientCertificate } from "../adapters/kube";
import { readKubeCredentials } from "../adapters/kube/credentials";
import type { Deadline } from "../basics/deadline";
import { ApiError } from "../basics/errors";
import type { ClusterConnection } from "../cluster/helper";
import type { KubeconfigInputs } from "../inputs/functions";

type Client = Pick<KubeconfigInputs, "user" | "groups" | "expiresAfter">;

/** PEM. */
export interface Credentials extends ClientCertificate {
    readonly ca: string;
}

const HOUR = 3600;
/** Somebody else may write at the same moment; nobody does so again and again. */
const ATTEMPTS = 3;

/**
 * The certificate of that client: the same for all who ask, whichever controller answers, until it is due. It is kept in etcd,
 * because k0s gives the admin another one on each controller and with each of its starts. `onlyLook`: nothing is made or
 * written; undefined: it has to be made first.
 */
export async function credentialsFor(
    cluster: ClusterConnection,
    client: Client,
    { onlyLook, deadline }: { readonly onlyLook: boolean; readonly deadline: Deadline },
): Promise<Credentials | undefined> {
    const { helper, helperFacts, kube, etcd } = cluster;
    const { ca, cert, key } = await readKubeCredentials(helper, helperFacts.dataDir, deadline);
    const admin = client.user === undefined ? { cert, key } : undefined;
    const name = nameOf(client);
    for (let attempt = 1; attempt <= ATTEMPTS; attempt += 1) {
        const before = await etcd.kept(name);
        const kept = before && clientIn(before.content);
        if (kept !== undefined && !isDue(kept.cert, { ca, now: kube.now(), next: admin?.cert })) return { ca, ...kept };
        if (onlyLook) return admin && { ca, ...admin };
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

/** Another life is another certificate: nobody waits for the end of a longer one. */
function nameOf({ user, groups, expiresAfter }: Client): string {
    if (user === undefined) return "kubeconfigs/admin";
    const client = JSON.stringify([user, [...new Set(groups)].sort(), expiresAfter]);
    return `kubeconfigs/${createHash("sha256").update(client).digest("hex")}`;
}

/** What cannot be read is none, and is made anew. */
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
 * Whether another certificate takes its place: it is not from this cluster's CA, or half its life is over, unless the one that
 * there is instead (`next`) does not last longer. `now`: milliseconds since 1970, by the API server's clock.
 */
export function isDue(
    cert: string,
    { ca, now, next }: { readonly ca: string; readonly now: number; readonly next: string | undefined },
): boolean {
    const certificate = new X509Certificate(cert);
    if (!certificate.verify(new X509Certificate(ca).publicKey)) return true;
    const end = endOf(certificate);
    if (now < (Date.parse(certificate.validFrom) + end) / 2) return false;
    return next === undefined || endOf(new X509Certificate(next)) > end;
}

function endOf({ validTo }: X509Certificate): number {
    return Date.parse(validTo);
}
