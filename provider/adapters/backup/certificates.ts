import { X509Certificate } from "node:crypto";
import { isIP } from "node:net";

/** What the restored controller's certificates must be valid for. */
export interface CertificateHosts {
    readonly peerAddress: string;
    readonly externalHost: string | undefined;
}

/**
 * A backup of controller c1 holds certificates for c1's addresses, but may be restored on a host with other addresses.
 * Lists the certificates that do not cover the new addresses, and their keys. The restore omits these files, so that
 * k0s issues new certificates. `readFile` reads a file from the backup.
 *
 * Omitting the files is necessary because k0s replaces an existing certificate at startup in only two cases:
 * - The issuing CA has k0s's default name.
 * - The issuer is the custom CA in `ca.crt`, and k0s is 1.35 or later.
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
        // Keep a certificate that the cluster's CA did not sign, because the administrator manages that certificate.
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
