import { Deadline, awaitWithDeadline } from "../basics/deadline";
import { isFailure, TimeoutError } from "../basics/errors";
import type { HeldLock } from "./held-lease";

const WAIT_SECONDS = 3;

/**
 * The lock as a rollback uses it, because the change may have broken the API (safety.md 39). Each call is tried briefly,
 * and fails only if the Lease shows that this operation has lost it.
 */
export function withRollbackLock<T extends { readonly heldLock: HeldLock }>(operation: T): T {
    const { heldLock: lock } = operation;
    const heldLock: HeldLock = {
        assertHeld: () => tryBriefly(lock.assertHeld({ acceptsExpiry: true })),
        setLeaseDuration: (seconds) => tryBriefly(lock.setLeaseDuration(seconds)),
        record: (record) => tryBriefly(lock.record(record)),
        deleteRecord: () => tryBriefly(lock.deleteRecord()),
        keepRecord: () => lock.keepRecord(),
        abandon: () => lock.abandon(),
        lease: lock.lease,
        unfinishedOperation: lock.unfinishedOperation,
    };
    return { ...operation, heldLock };
}

async function tryBriefly(call: Promise<void>): Promise<void> {
    const timeoutError = (): Error => new TimeoutError({ stage: "holding the lock", what: "no response in time" });
    await awaitWithDeadline(Deadline.afterSeconds(WAIT_SECONDS), call, timeoutError).catch((error: unknown) => {
        if (isFailure(error, "lock") || !isFailure(error)) throw error;
    });
}
