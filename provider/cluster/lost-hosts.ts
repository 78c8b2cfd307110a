import { awaitWithDeadline, Deadline } from "../basics/deadline";
import { ConnectionError } from "../basics/errors";
import type { UnresponsiveHosts } from "../model/unresponsive-hosts";
import { AwayError } from "./shared-controller";

/**
 * Milliseconds to wait for a host that was declared gone with `pulumi-mke restore --gone`. Such a host is still tried,
 * because another machine may have its address by now.
 */
const LOST_HOST_TIMEOUT = 3000;

/** The host does not respond, and was declared permanently gone with `pulumi-mke restore --gone`. */
export class LostHostError extends AwayError {
    constructor(host: string) {
        super({ stage: "connecting", host, what: "it was declared gone in a restore, and does not respond" });
    }
}

/**
 * Runs an attempt to reach the host. A "lost" host, one that a restore declared gone, gets one short attempt per run.
 * An attempt in progress is cut short if the run learns meanwhile that the host is lost.
 */
export async function attemptUnlessLost<T>(
    unresponsiveHosts: UnresponsiveHosts | undefined,
    host: string,
    attempt: () => Promise<T>,
    lostHostTimeout = LOST_HOST_TIMEOUT,
): Promise<T> {
    if (unresponsiveHosts === undefined) return attempt();
    if (unresponsiveHosts.isLost(host) && unresponsiveHosts.has(host)) throw new LostHostError(host);
    const [startedAt, lostHostDeadline, result] = [performance.now(), Deadline.after(lostHostTimeout), attempt()];
    const watchAbort = new AbortController();
    const timeoutIfLost = unresponsiveHosts
        .whenLost(host, watchAbort.signal)
        .then(() => awaitWithDeadline(lostHostDeadline, result, () => new LostHostError(host)));
    try {
        return await Promise.race([result, timeoutIfLost]);
    } catch (error) {
        if (!unresponsiveHosts.isLost(host) || !(error instanceof ConnectionError) || !error.retryable) throw error;
        unresponsiveHosts.markUnresponsive(host, startedAt);
        throw new LostHostError(host);
    } finally {
        watchAbort.abort();
    }
}
