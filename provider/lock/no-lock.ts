import type { HeldLock } from "./held";

function noLock(): never {
    throw new Error("this step needs a lock, and none is held");
}

/** For dry runs and for steps that run before the lock is taken. */
export const NO_LOCK: HeldLock = {
    ...{ prove: noLock, stretch: noLock, record: noLock, withdraw: noLock, forget: noLock, found: undefined },
    get lease() {
        return noLock();
    },
};

/** For work on a host without its cluster: the check of the host's marker before each change takes the place of a lock. */
export const MARKER_AS_LOCK: Pick<HeldLock, "prove" | "record" | "found"> = {
    prove: () => Promise.resolve(),
    record: () => Promise.resolve(),
    found: undefined,
};
