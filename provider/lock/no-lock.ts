import type { HeldLock } from "./held";

function noLock(): never {
    throw new Error("this step needs a lock, and none is held");
}

/** A placeholder whose methods throw, for dry runs and for steps that run before the lock is taken. */
export const NO_LOCK: HeldLock = {
    ...{
        assertHeld: noLock,
        setLeaseDuration: noLock,
        record: noLock,
        withdraw: noLock,
        forget: noLock,
        found: undefined,
    },
    get lease() {
        return noLock();
    },
};

/**
 * A lock that does nothing, for changing a host when there is no cluster connection and therefore no Lease. The host is
 * protected by its marker (the ownership file) instead: every script that changes the host verifies it first.
 */
export const MARKER_AS_LOCK: Pick<HeldLock, "assertHeld" | "record" | "found"> = {
    assertHeld: () => Promise.resolve(),
    record: () => Promise.resolve(),
    found: undefined,
};
