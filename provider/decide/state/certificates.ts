/** Warnings about a controller's certificates. */
import { RENEW_CERTIFICATES } from "../../basics/certificate-dates";
import { documentPath } from "../../basics/documents";
import type { CertificateFacts, ControllerCertificates } from "../../model/certificates";
import type { HostFacts } from "../../model/host";
import { isBeforeMinor } from "../../model/k0s-version";

const DAY = 86_400_000;
/**
 * How many milliseconds before an expiry the warnings begin. A CA gets more notice, because replacing it needs planned
 * downtime.
 */
const NOTICE = { certificate: 30 * DAY, ca: 90 * DAY };
/**
 * Milliseconds. k0s backdates certificates and rounds their times, so renewing a certificate that is younger than this
 * may leave its expiry unchanged.
 */
const JUST_ISSUED = 15 * 60_000;
const GUIDE = documentPath("guides/certificates.md");
const RENEW_MANUALLY = `Renew them manually: ${GUIDE}#renewing-a-controllers-certificates`;

export type CertifiedHost = Partial<Pick<HostFacts, "certificates" | "binary">>;

export function certificateWarnings({ certificates, binary }: CertifiedHost, now: number): string[] {
    if (certificates === undefined) return [];
    const { server, ca, etcdCa } = certificates;
    const advice = isRenewedAtStart(certificates, binary?.version)
        ? RENEW_CERTIFICATES
        : `This k0s does not renew certificates that ${JSON.stringify(server.issuer)} has issued. ${RENEW_MANUALLY}`;
    const verb = server.expires < now ? "expired" : "expire";
    return [
        ...(server.expires - now > NOTICE.certificate
            ? []
            : [`The controller's certificates ${verb} on ${dateOf(server)}. ${advice}`]),
        ...caWarnings("Kubernetes", ca, now),
        ...caWarnings("etcd", etcdCa, now),
    ];
}

function caWarnings(name: string, ca: CertificateFacts | undefined, now: number): string[] {
    if (ca === undefined || ca.expires - now > NOTICE.ca) return [];
    const verb = ca.expires < now ? "expired" : "expires";
    return [
        `The ${name} CA ${verb} on ${dateOf(ca)}, which stops the cluster. No restart renews it: ${GUIDE}#replacing-the-ca`,
    ];
}

/** k0s recognises its certificates by the issuer's name (`isManagedByK0s` in pkg/certificate/manager.go). */
function isRenewedAtStart({ server, ca }: ControllerCertificates, version: string | undefined): boolean {
    if (server.issuer === "kubernetes-ca") return true;
    return server.issuer === ca?.subject && (version === undefined || !isBeforeMinor(version, 35));
}

/** Warns if a restart of the controller did not renew its certificates. */
export function unrenewedWarning(
    before: CertifiedHost,
    after: CertifiedHost & Pick<HostFacts, "clock">,
): string | undefined {
    const server = after.certificates?.server;
    if (server === undefined || server.expires !== before.certificates?.server.expires) return undefined;
    if (after.clock * 1000 - server.issued < JUST_ISSUED) return undefined;
    return `The restart did not renew the controller's certificates, which still expire on ${dateOf(server)}. ${RENEW_MANUALLY}`;
}

function dateOf({ expires }: CertificateFacts): string {
    return new Date(expires).toISOString().slice(0, 10);
}
