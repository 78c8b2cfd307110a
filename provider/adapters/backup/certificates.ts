import { X509Certificate } from "node:crypto";
import { isIP } from "node:net";

/** What the restored controller's certificates must be valid for. */
export interface ServedNames {
    readonly peerAddress: string;
    readonly externalHost: string | undefined;
}

/**
 * The certificates and keys to leave out, so that k0s issues new ones. It reissues at every start only what comes from a CA with its
 * default name, and from 1.35 on also from a custom `ca.crt`. A certificate of any other issuer is the administrator's, and stays.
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
