import { Deadline, waitFor } from "../basics/deadline";
import { checkWrites } from "./health/writes";
import type { HostOperation, Operation } from "./operation";
import { commandDeadline, LONG_LEASE_SECONDS, SHORT_LEASE_SECONDS } from "./timing";
import { withProgressLog } from "../basics/progress";

const STAGE = "holding the lock";

/**
 * Throws unless the lock is still held, so that a process that was suspended past its expiry changes nothing more.
 * Waits out a brief API outage, as after a membership change.
 */
export function requireLockHeld(operation: Operation): Promise<void> {
    return withRetries(operation, () => operation.heldLock.assertHeld(), commandDeadline());
}

/**
 * Extends the lock's Lease before an etcd membership change, during which the API may be unavailable for renewals.
 * Retries like `requireLockHeld`.
 */
export function extendLockLease(operation: Operation, seconds = LONG_LEASE_SECONDS): Promise<void> {
    return withRetries(operation, () => operation.heldLock.setLeaseDuration(seconds), commandDeadline());
}

/** Restores the Lease's normal duration once the API is available again. */
export function shortenLockLease(operation: Operation | HostOperation): Promise<void> {
    const deadline = Deadline.afterSeconds(operation.inputs.timeouts.api, "timeouts.api");
    const shorten = async (): Promise<void> => {
        if ("target" in operation) await checkWrites(operation);
        await operation.heldLock.setLeaseDuration(SHORT_LEASE_SECONDS);
    };
    return withRetries(operation, shorten, deadline);
}

async function withRetries(
    { cluster, log }: Operation,
    action: () => Promise<void>,
    overallDeadline: Deadline,
): Promise<void> {
    await withProgressLog(log, STAGE, overallDeadline, (deadline) =>
        waitFor<true>({
            stage: STAGE,
            host: cluster.helperController.address,
            deadline,
            poll: async () => {
                await action();
                return { done: true };
            },
        }),
    );
}
