import { X509Certificate } from "node:crypto";
import { isIP } from "node:net";

/** What the restored controller's certificates must be valid for. */
export interface CertificateHosts {
    readonly peerAddress: string;
    readonly externalHost: string | undefined;
}

/**
 * Lists the certificates and keys to omit from the restore, so that k0s reissues them for the new addresses. k0s does
 * not always replace an existing certificate at startup: it does so only if the issuing CA has k0s's default name or,
 * from k0s 1.35, if the issuer is the custom CA in `ca.crt`. A certificate that the cluster's CAs did not sign is
 * managed by the administrator, and is kept.
 */
export function findStaleCertificates(
    readFile: (path: string) => Buffer,
    { peerAddress, externalHost }: CertificateHosts,
): string[] {
    const apiHosts = externalHost === undefined ? [peerAddress] : [peerAddress, externalHost];
    const servingCertificates = [
        { path: "pki/server", ca: "pki/ca.crt", names: apiHosts },
        { path: "pki/k0s-api", ca: "pki/ca.crt", names: apiHosts },
        { path: "pki/etcd/peer", ca: "pki/etcd/ca.crt", names: [peerAddress] },
    ];
    return servingCertificates.flatMap(({ path, ca, names }) => {
        const [certificate, issuer] = [tryParseCertificate(readFile(`${path}.crt`)), tryParseCertificate(readFile(ca))];
        if (issuer === undefined || certificate?.verify(issuer.publicKey) !== true) return [];
        const isValidFor = (name: string): boolean =>
            (isIP(name) === 0 ? certificate.checkHost(name) : certificate.checkIP(name)) !== undefined;
        return names.every(isValidFor) ? [] : [`${path}.crt`, `${path}.key`];
    });
}

function tryParseCertificate(pem: Buffer): X509Certificate | undefined {
    try {
        return new X509Certificate(pem);
    } catch {
        return undefined;
    }
}
