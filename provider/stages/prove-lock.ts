import { Deadline, waitFor } from "../basics/deadline";
import type { Operation } from "./operation";
import { commandDeadline, JOIN_LEASE_SECONDS, SHORT_LEASE_SECONDS } from "./timing";
import { withProgressLog } from "../basics/progress";

const STAGE = "holding the lock";

/**
 * Throws unless the lock is still held, so that a process that was suspended past its expiry changes nothing more.
 * Waits out a brief API outage, as after a membership change.
 */
export function requireLockHeld(operation: Operation): Promise<void> {
    return withRetries(operation, () => operation.held.assertHeld(), commandDeadline());
}

/**
 * Extends the lock's Lease before an etcd membership change, during which the API may be unavailable for renewals.
 * Retries like `requireLockHeld`.
 */
export function lengthenLock(operation: Operation, seconds = JOIN_LEASE_SECONDS): Promise<void> {
    return withRetries(operation, () => operation.held.setLeaseDuration(seconds), commandDeadline());
}

/** Restores the Lease's normal duration once the API is available again. */
export function shortenLock(operation: Operation): Promise<void> {
    const deadline = Deadline.afterSeconds(operation.inputs.timeouts.api, "timeouts.api");
    return withRetries(operation, () => operation.held.setLeaseDuration(SHORT_LEASE_SECONDS), deadline);
}

async function withRetries({ cluster, log }: Operation, act: () => Promise<void>, limit: Deadline): Promise<void> {
    await withProgressLog(log, STAGE, limit, (deadline) =>
        waitFor<true>({
            stage: STAGE,
            host: cluster.helper.address,
            deadline,
            poll: async () => {
                await act();
                return { done: true };
            },
        }),
    );
}
