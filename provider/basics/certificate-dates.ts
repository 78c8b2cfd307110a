/** In the words of OpenSSL, which Node passes on. */
const OUT_OF_DATE = /certificate (?:is not yet valid|has expired)/;

/** What to do where TLS refused a certificate for its dates: they are judged by the clock of this machine. */
export function adviceOnDates(failure: string): string | undefined {
    if (!OUT_OF_DATE.test(failure)) return undefined;
    return "Compare the clock of this machine with the controller's (`date -u` on both). If the local clock is correct, restart k0s on the controller to renew its certificates.";
}
