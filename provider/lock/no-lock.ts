import type { HeldLock } from "./held-lease";

function throwLockRequired(): never {
    throw new Error("this step needs a lock, and none is held");
}

/** A placeholder whose methods throw, for dry runs and for steps that run before the lock is taken. */
export const NO_LOCK: HeldLock = {
    assertHeld: throwLockRequired,
    setLeaseDuration: throwLockRequired,
    record: throwLockRequired,
    deleteRecord: throwLockRequired,
    keepRecord: throwLockRequired,
    abandon: throwLockRequired,
    unfinishedOperation: undefined,
    get lease() {
        return throwLockRequired();
    },
};

/**
 * A lock that does nothing, for changing a host when there is no cluster connection and therefore no Lease. The host is
 * protected by its marker instead: every script that changes the host verifies it first.
 */
export const MARKER_ONLY_LOCK: Pick<HeldLock, "assertHeld" | "record" | "unfinishedOperation"> = {
    assertHeld: () => Promise.resolve(),
    record: () => Promise.resolve(),
    unfinishedOperation: undefined,
};
