/** On a new machine, sshd can respond before cloud-init or a similar agent has installed the authorized key. */
import { ConnectionError, type ErrorDetails } from "../../basics/errors";
import type { SshSettings } from "./credentials";

/**
 * Milliseconds between rejected logins. A faster rate would accumulate sshd's PerSourcePenalties, which are 5 s per
 * failure.
 */
export const LATE_KEY_PAUSE = 5_000;

/**
 * A rejected login that the connection loop in dial.ts may retry. For all other callers it is not retryable, like any
 * rejected login: the host responded, so it must not count as dead (safety.md 25).
 */
export class LateKeyError extends ConnectionError {
    constructor(details: ErrorDetails) {
        super({ ...details, retryable: false });
    }
}

/**
 * True if a rejected login should be retried: on first contact with the host, if `dialErrorLimit` is unlimited
 * (negative). A login with a password is never repeated, because that can lock the account.
 */
export function shouldRetryRejectedLogin({ dialErrorLimit, password }: SshSettings, isFirstContact: boolean): boolean {
    return isFirstContact && dialErrorLimit < 0 && password === undefined;
}
