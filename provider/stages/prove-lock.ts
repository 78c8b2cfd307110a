import { Deadline, waitFor } from "../basics/deadline";
import type { Operation } from "./operation";
import { commandDeadline, JOIN_LEASE_SECONDS, SHORT_LEASE_SECONDS } from "./timing";
import { tellingProgress } from "../basics/progress";

const STAGE = "holding the lock";

/**
 * Goes on only while the lock is still ours: an operation that slept through its lock's life changes nothing more when it
 * wakes up. An API that is away for a moment, as after a change of members, is waited for.
 */
export function proveLock(operation: Operation): Promise<void> {
    return patiently(operation, () => operation.held.prove(), commandDeadline());
}

/** Before a join or a leave, which may take the API away: the lock outlives its holder for longer. With the same patience. */
export function stretchLock(operation: Operation, seconds = JOIN_LEASE_SECONDS): Promise<void> {
    return patiently(operation, () => operation.held.stretch(seconds), commandDeadline());
}

/** After it, once the API is back. */
export function shortenLock(operation: Operation): Promise<void> {
    const deadline = Deadline.afterSeconds(operation.inputs.timeouts.api, "timeouts.api");
    return patiently(operation, () => operation.held.stretch(SHORT_LEASE_SECONDS), deadline);
}

async function patiently({ cluster, log }: Operation, act: () => Promise<void>, limit: Deadline): Promise<void> {
    await tellingProgress(log, STAGE, limit, (deadline) =>
        waitFor<true>({
            stage: STAGE,
            host: cluster.helper.address,
            deadline,
            look: async () => {
                await act();
                return { done: true };
            },
        }),
    );
}
