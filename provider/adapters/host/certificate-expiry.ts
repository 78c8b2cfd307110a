import { X509Certificate } from "node:crypto";
import { defined } from "../../basics/defined";
import type { CertificateFacts, ControllerCertificates } from "../../model/certificates";
import type { ProbeRecord } from "./probe-record";

/** Parses a controller's certificates from the host probe. Returns undefined if there is no API server certificate. */
export function certificatesOf(record: ProbeRecord): ControllerCertificates | undefined {
    const read = (key: string): CertificateFacts | undefined => parse(record.base64(key));
    const server = read("server-cert-b64");
    return server && { server, ...defined({ ca: read("ca-pki-b64"), etcdCa: read("ca-etcd-b64") }) };
}

function parse(pem: Buffer | undefined): CertificateFacts | undefined {
    if (pem === undefined) return undefined;
    try {
        const { subject, issuer, validFrom, validTo } = new X509Certificate(pem);
        const [issued, expires] = [Date.parse(validFrom), Date.parse(validTo)];
        if (Number.isNaN(issued + expires)) return undefined;
        return { subject: commonName(subject), issuer: commonName(issuer), issued, expires };
    } catch {
        return undefined;
    }
}

function commonName(name: string): string {
    return /^CN=(.*)$/m.exec(name)?.[1] ?? "";
}
