import { X509Certificate } from "node:crypto";
import { omitUndefined } from "../../basics/omit-undefined";
import type { CertificateFacts, ControllerCertificates } from "../../model/machine/certificates";
import type { ProbeRecord } from "./probe-record";

/** Parses a controller's certificates from the host probe. Returns undefined if there is no API server certificate. */
export function parseCertificates(record: ProbeRecord): ControllerCertificates | undefined {
    const read = (key: string): CertificateFacts | undefined => tryParseCertificate(record.base64(key));
    const server = read("server-cert-b64");
    return server && { server, ...omitUndefined({ ca: read("ca-pki-b64"), etcdCa: read("ca-etcd-b64") }) };
}

function tryParseCertificate(pem: Buffer | undefined): CertificateFacts | undefined {
    if (pem === undefined) return undefined;
    try {
        const { subject, issuer, validFrom, validTo } = new X509Certificate(pem);
        const [issuedAt, expiresAt] = [Date.parse(validFrom), Date.parse(validTo)];
        if (Number.isNaN(issuedAt + expiresAt)) return undefined;
        return { subject: commonName(subject), issuer: commonName(issuer), issuedAt, expiresAt };
    } catch {
        return undefined;
    }
}

function commonName(distinguishedName: string): string {
    return /^CN=(.*)$/m.exec(distinguishedName)?.[1] ?? "";
}
