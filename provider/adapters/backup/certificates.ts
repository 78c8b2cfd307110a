import { X509Certificate } from "node:crypto";
import { isIP } from "node:net";

/** What the restored controller's certificates must be valid for. */
export interface ServedNames {
    readonly peerAddress: string;
    readonly externalHost: string | undefined;
}

/**
 * Lists the certificates and keys to omit from the restore, so that k0s reissues them for the new addresses. k0s
 * replaces an existing certificate at startup only if its CA has the default name or, from 1.35, is a custom `ca.crt`.
 * A certificate that the cluster's CAs did not sign is managed by the administrator, and is kept.
 */
export function staleCertificates(
    read: (path: string) => Buffer,
    { peerAddress, externalHost }: ServedNames,
): string[] {
    const api = externalHost === undefined ? [peerAddress] : [peerAddress, externalHost];
    const served = [
        { path: "pki/server", ca: "pki/ca.crt", names: api },
        { path: "pki/k0s-api", ca: "pki/ca.crt", names: api },
        { path: "pki/etcd/peer", ca: "pki/etcd/ca.crt", names: [peerAddress] },
    ];
    return served.flatMap(({ path, ca, names }) => {
        const [certificate, issuer] = [parsed(read(`${path}.crt`)), parsed(read(ca))];
        if (issuer === undefined || certificate?.verify(issuer.publicKey) !== true) return [];
        const covers = (name: string): boolean =>
            (isIP(name) === 0 ? certificate.checkHost(name) : certificate.checkIP(name)) !== undefined;
        return names.every(covers) ? [] : [`${path}.crt`, `${path}.key`];
    });
}

function parsed(pem: Buffer): X509Certificate | undefined {
    try {
        return new X509Certificate(pem);
    } catch {
        return undefined;
    }
}
