import { X509Certificate } from "node:crypto";
import { createSecureContext, type SecureContext } from "node:tls";
import { sha256Hex } from "../../basics/hash";
import type { KubeCredentials } from "./credentials";

/** Keyed by a digest of the credentials. A context is garbage-collected once no connection uses it. */
const contexts = new Map<string, WeakRef<SecureContext>>();

/** Contexts are cached, because creating one is far more expensive than sending a request. */
export function getSecureContext({ ca, cert, key }: KubeCredentials): SecureContext {
    const digest = sha256Hex(JSON.stringify([ca, cert, key]));
    const cached = contexts.get(digest)?.deref();
    if (cached !== undefined) return cached;
    const context = createSecureContext({ ca: extractTrustedChain(ca), cert, key });
    contexts.set(digest, new WeakRef(context));
    return context;
}

/**
 * Reduces a PEM bundle to its first certificate and that certificate's issuers. Only the first is compared with the
 * pinned fingerprint, so trusting the rest would let an impostor append its own CA. Throws if a bundle holds a
 * malformed certificate.
 */
export function extractTrustedChain(pem: string): string {
    const blocks = pem.split(/(?=-----BEGIN )/).filter((block) => block.startsWith("-----BEGIN "));
    if (blocks.length < 2) return pem;
    const [first, ...others] = blocks.map((block) => new X509Certificate(block));
    const chain = first === undefined ? [] : [first];
    for (const issuer of others) {
        const last = chain.at(-1);
        if (last?.checkIssued(issuer) === true && last.verify(issuer.publicKey)) chain.push(issuer);
    }
    return chain.map(String).join("");
}
