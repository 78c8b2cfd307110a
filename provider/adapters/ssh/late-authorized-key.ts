/** On a new machine, sshd can respond before cloud-init or a similar agent has installed the authorized key. */
import { ConnectionError, type ErrorDetails } from "../../basics/errors";
import type { SshSettings } from "./credentials";

/**
 * Milliseconds between rejected logins. A faster rate would accumulate sshd's PerSourcePenalties, which are 5 s per
 * failure.
 */
export const LATE_KEY_PAUSE = 5_000;

/**
 * The host rejected a login, possibly because the key is not installed yet. The connection loop in dial.ts recognises
 * this class and may try again.
 *
 * `retryable` is false nevertheless, so that other callers do not mistake the rejection for an unreachable host. The
 * node of an unreachable host may be removed from the cluster as dead (safety.md 25).
 */
export class LateKeyError extends ConnectionError {
    constructor(details: ErrorDetails) {
        super({ ...details, retryable: false });
    }
}

/**
 * True if a rejected login should be retried, which requires all of these:
 * - `isFirstContact`: no host key is pinned, and this process has never logged in to the host.
 * - `dialErrorLimit` is negative, which allows unlimited connection attempts.
 * - No password is set, because repeating a wrong password can lock the account.
 */
export function shouldRetryRejectedLogin({ dialErrorLimit, password }: SshSettings, isFirstContact: boolean): boolean {
    return isFirstContact && dialErrorLimit < 0 && password === undefined;
}
