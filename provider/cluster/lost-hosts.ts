/**
 * A host is "lost" if the user declared it permanently gone with `pulumi-mke restore --gone`. The program or the state
 * may still list such a host. This module keeps operations from waiting for the full SSH timeout on it.
 */
import { awaitWithDeadline, Deadline } from "../basics/deadline";
import { ConnectionError, isFailure, UNREACHABLE } from "../basics/errors";
import type { UnresponsiveHosts } from "../model/machine/unresponsive-hosts";

/** Milliseconds to wait for a lost host. The host is still tried, because another machine may have its address now. */
const LOST_HOST_TIMEOUT = 3000;

export function lostHostError(host: string): ConnectionError {
    const what = "it was declared gone in a restore, and does not respond";
    return new ConnectionError({ stage: "connecting", source: "lost-host", host, what });
}

/**
 * Runs `attempt`, which connects to the host. If the host is lost, waits only for `lostHostTimeout`. Once a lost host
 * has failed to respond, later calls in this Pulumi run fail immediately.
 */
export async function failFastIfHostLost<T>(
    unresponsiveHosts: UnresponsiveHosts | undefined,
    host: string,
    attempt: () => Promise<T>,
    lostHostTimeout = LOST_HOST_TIMEOUT,
): Promise<T> {
    if (unresponsiveHosts === undefined) return attempt();
    const isLostAndAlreadyFailed = unresponsiveHosts.isLost(host) && unresponsiveHosts.has(host);
    if (isLostAndAlreadyFailed) throw lostHostError(host);
    const startedAt = performance.now();
    const lostHostDeadline = Deadline.after(lostHostTimeout);
    const result = attempt();
    const { whenLost, stopWatching } = unresponsiveHosts.watchForLoss(host);
    // The run may learn that the host is lost only while the attempt is in progress. The short deadline applies as soon
    // as that is known. For any other host, this promise never settles.
    const timeoutIfLost = whenLost.then(() => awaitWithDeadline(lostHostDeadline, result, () => lostHostError(host)));
    try {
        return await Promise.race([result, timeoutIfLost]);
    } catch (error) {
        if (!unresponsiveHosts.isLost(host) || !isFailure(error, UNREACHABLE)) throw error;
        unresponsiveHosts.markUnresponsive(host, startedAt);
        throw lostHostError(host);
    } finally {
        stopWatching();
    }
}
