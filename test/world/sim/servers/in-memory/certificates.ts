/** Certificate checks for the in-memory transport, which performs no TLS handshake. */
import { createPrivateKey, X509Certificate } from "node:crypto";
import { memoized } from "../../model/memoized";

/** One side of mutual TLS, in PEM: the CA that it trusts, and its own certificate and key. */
export interface Identity {
    readonly ca: string;
    readonly cert: string;
    readonly key: string;
}

/** Saved before a test replaces `Date.now` with a virtual clock, because OpenSSL would use the real clock. */
const realNow = Date.now;

export function trustEachOther(client: Identity, server: Identity): boolean {
    return isTrusted(client, server.ca) && isTrusted(server, client.ca);
}

export const parseCertificate = memoized((pem: string) => new X509Certificate(pem));

function isTrusted({ cert, key }: Identity, ca: string): boolean {
    try {
        const { validFrom, validTo } = parseCertificate(cert);
        const isCurrent = Date.parse(validFrom) <= realNow() && realNow() <= Date.parse(validTo);
        return isCurrent && matchesCaAndKey(cert, key, ca);
    } catch {
        return false;
    }
}

const matchesCaAndKey = memoized((cert: string, key: string, ca: string) => {
    const leaf = parseCertificate(cert);
    return leaf.verify(parseCertificate(ca).publicKey) && leaf.checkPrivateKey(createPrivateKey(key));
});
