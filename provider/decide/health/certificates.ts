/** Warnings and drift about a controller's certificates. */
import { formatMessage } from "../../basics/message";
import { RENEW_CERTIFICATES_ADVICE } from "../../basics/certificate-dates";
import { documentPath } from "../../basics/docs-path";
import type { CertificateFacts, ControllerCertificates } from "../../model/machine/certificates";
import type { Drift } from "../../model/drift";
import type { HostFacts } from "../../model/host";
import { isBeforeMinor } from "../../model/versions/k0s-version";

const DAY_MS = 86_400_000;
/**
 * How many milliseconds before an expiry the warnings begin. A CA gets more notice, because replacing it needs planned
 * downtime.
 */
const WARNING_PERIOD_MS = { certificate: 30 * DAY_MS, ca: 90 * DAY_MS };
/**
 * Milliseconds. k0s backdates certificates and rounds their times, so renewing a certificate that is younger than this
 * may leave its expiry unchanged.
 */
const RECENTLY_ISSUED_MS = 15 * 60_000;
const RENEW_MANUALLY = `Renew them manually: ${documentPath("upgrades.md")}#renewing-a-controllers-certificates`;

export type HostWithCertificates = Partial<Pick<HostFacts, "certificates" | "binary">>;

export function certificateWarnings({ certificates, binary }: HostWithCertificates, now: number): string[] {
    if (certificates === undefined) return [];
    const { server, ca, etcdCa } = certificates;
    const advice = isRenewedAtStart(certificates, binary?.version)
        ? RENEW_CERTIFICATES_ADVICE
        : `This k0s does not renew certificates that ${JSON.stringify(server.issuer)} has issued. ${RENEW_MANUALLY}`;
    const verb = server.expiresAt < now ? "expired" : "expire";
    return [
        ...(server.expiresAt - now > WARNING_PERIOD_MS.certificate
            ? []
            : [
                  formatMessage({
                      what: `The controller's certificates ${verb} on ${formatExpiryDate(server)}`,
                      advice,
                  }),
              ]),
        ...caWarnings("Kubernetes", ca, now),
        ...caWarnings("etcd", etcdCa, now),
    ];
}

/** The certificates with under a week left. A short-lived one is normal until the last tenth of its lifetime. */
export function certificateDrift({ certificates }: HostWithCertificates, now: number): Drift[] {
    const { server, ca, etcdCa } = certificates ?? {};
    return Object.entries({ "API server": server, "Kubernetes CA": ca, "etcd CA": etcdCa }).flatMap(
        ([subject, cert]) =>
            cert !== undefined && cert.expiresAt - now < Math.min(7 * DAY_MS, (cert.expiresAt - cert.issuedAt) / 10)
                ? { kind: "certificate", subject, date: formatExpiryDate(cert) }
                : [],
    );
}

function caWarnings(name: string, ca: CertificateFacts | undefined, now: number): string[] {
    if (ca === undefined || ca.expiresAt - now > WARNING_PERIOD_MS.ca) return [];
    const verb = ca.expiresAt < now ? "expired" : "expires";
    return [
        formatMessage({
            what: `The ${name} CA ${verb} on ${formatExpiryDate(ca)}, which stops the cluster`,
            advice: `No restart renews it: ${documentPath("upgrades.md")}#replacing-the-ca`,
        }),
    ];
}

/** k0s recognises its certificates by the issuer's name (`isManagedByK0s` in pkg/certificate/manager.go). */
function isRenewedAtStart({ server, ca }: ControllerCertificates, version: string | undefined): boolean {
    if (server.issuer === "kubernetes-ca") return true;
    // From k0s 1.35, the issuer may also be a custom CA.
    return server.issuer === ca?.subject && (version === undefined || !isBeforeMinor(version, 35));
}

/** Warns if a restart of the controller did not renew its certificates. */
export function unrenewedWarning(
    before: HostWithCertificates,
    after: HostWithCertificates & Pick<HostFacts, "clock">,
): string | undefined {
    const server = after.certificates?.server;
    if (server === undefined || server.expiresAt !== before.certificates?.server.expiresAt) return undefined;
    if (after.clock * 1000 - server.issuedAt < RECENTLY_ISSUED_MS) return undefined;
    return `The restart did not renew the controller's certificates, which still expire on ${formatExpiryDate(server)}. ${RENEW_MANUALLY}`;
}

function formatExpiryDate({ expiresAt }: CertificateFacts): string {
    return new Date(expiresAt).toISOString().slice(0, 10);
}
