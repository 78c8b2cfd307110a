import { adviceText } from "./errors";

/** OpenSSL's messages, which Node.js passes on. */
const VALIDITY_ERROR = /certificate (?:is not yet valid|has expired)/;

/**
 * k0s's certificates are valid for a year, and are reissued at every start. A restart through `restartTriggers` needs a
 * working Kubernetes API, so it cannot renew certificates that have already expired.
 */
export const RENEW_CERTIFICATES_ADVICE = adviceText([
    "To renew them, set or change `restartTriggers` on the controllers and run `pulumi up`.",
    "Once they have expired, restart k0s on one controller at a time instead (`systemctl restart k0scontroller`).",
]);

/** Advice for a certificate that TLS rejected for its validity period, which is checked against the local clock. */
export function certificateValidityAdvice(errorMessage: string): string | undefined {
    if (!VALIDITY_ERROR.test(errorMessage)) return undefined;
    return adviceText([
        "Compare the clock of this machine with the controller's (`date -u` on both).",
        "If the local clock is correct, restart k0s on the controller to renew its certificates " +
            "(`systemctl restart k0scontroller`).",
        "If several controllers are affected, restart one after another; the API returns once a majority " +
            "has restarted.",
        "`restartTriggers` renews certificates only before they expire.",
    ]);
}
