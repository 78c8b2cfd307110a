import { X509Certificate } from "node:crypto";
import type { ProbeRecord } from "./probe-record";

/** When the API server's certificate expires, in milliseconds since 1970; undefined if the file is missing or is not a certificate. */
export function expiryOf(record: ProbeRecord): number | undefined {
    const pem = record.base64("server-cert-b64");
    try {
        return pem && (Date.parse(new X509Certificate(pem).validTo) || undefined);
    } catch {
        return undefined;
    }
}
