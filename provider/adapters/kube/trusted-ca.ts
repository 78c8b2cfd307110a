import { X509Certificate } from "node:crypto";

/**
 * Reduces a PEM bundle to its first certificate and that certificate's issuers. Only the first is compared with the pinned
 * fingerprint, so trusting the rest would let an impostor append its own CA. Throws if a bundle holds a malformed certificate.
 */
export function trustedCa(pem: string): string {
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
