/** On a new machine, sshd can respond before cloud-init or a similar agent has installed the authorized key. */
import { isFailure } from "../../basics/errors";
import type { SshSettings } from "./credentials";

/** Milliseconds. A shorter pause would accumulate sshd's PerSourcePenalties, which are 5 s per failure. */
const FIRST_PAUSE = 5_000;
const LONGEST_PAUSE = 90_000;
/** Milliseconds before the deadline at which the last login starts. */
const LAST_LOGIN_TIME = 5_000;

/**
 * Milliseconds until the next login, or undefined if none fits into the `remaining` time. The pause doubles with each
 * rejection, because the key may be wrong, and tools such as fail2ban ban a client that keeps failing. The last pause
 * shrinks by up to half, so that a key that arrives shortly before the deadline is still found.
 */
export function pauseAfterRejection(rejections: number, remaining: number): number | undefined {
    const pause = Math.min(FIRST_PAUSE * 2 ** (rejections - 1), LONGEST_PAUSE);
    const available = remaining - LAST_LOGIN_TIME;
    return available < Math.max(pause / 2, FIRST_PAUSE) ? undefined : Math.min(pause, available);
}

/**
 * The host rejected a login, possibly because the key is not installed yet. The connection loop in dial.ts may try
 * again.
 *
 * Its kind is `no-access` nevertheless, so that other callers do not mistake the rejection for an unreachable host.
 * The node of an unreachable host may be removed from the cluster as dead (safety.md 25).
 */
export function isLateKey(error: unknown): boolean {
    return isFailure(error) && error.details.mayKeyBeLate === true;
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
