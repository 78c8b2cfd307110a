import { Deadline } from "../basics/deadline";

/** Fixed limits for one remote command, and for a set of read-only checks. */
export const COMMAND_SECONDS = 60;
export const CHECK_SECONDS = 60;

/**
 * Durations of the cluster lock's Lease. The short one is the default. The long one applies while the API may be
 * unavailable, when the Lease could not be renewed (safety.md 14).
 */
export const SHORT_LEASE_SECONDS = 60;
export const LONG_LEASE_SECONDS = 15 * 60;

/** Milliseconds for which MKE's add-ons must stay stable, if MKE's operator does not confirm that it saw a change. */
export const ADDONS_STABLE_MS = 10_000;

export function commandDeadline(): Deadline {
    return Deadline.afterSeconds(COMMAND_SECONDS);
}
