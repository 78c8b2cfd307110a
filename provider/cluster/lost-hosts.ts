import { before, Deadline } from "../basics/deadline";
import { ConnectionError } from "../basics/errors";
import type { UnresponsiveHosts } from "../model/silent-hosts";
import { AwayError } from "./shared-controller";

/**
 * Milliseconds to wait for a host that was declared gone with `pulumi-mke restore --gone`. Such a host is still tried,
 * because another machine may have its address by now.
 */
const GRACE = 3000;

/** The host does not respond, and was declared permanently gone with `pulumi-mke restore --gone`. */
export class LostHostError extends AwayError {
    constructor(host: string) {
        super({ stage: "connecting", host, what: "it was declared gone in a restore, and does not respond" });
    }
}

/**
 * Runs an attempt to reach the host. A "lost" host, one that a restore declared gone, gets one short attempt per run.
 * An attempt in progress is cut short if the run learns meanwhile that the host is lost. `silent` is the run's list of
 * unresponsive and lost hosts.
 */
export async function attemptUnlessGone<T>(
    silent: UnresponsiveHosts | undefined,
    host: string,
    attempt: () => Promise<T>,
    grace = GRACE,
): Promise<T> {
    if (silent === undefined) return attempt();
    if (silent.isLost(host) && silent.has(host)) throw new LostHostError(host);
    const [askedAt, end, result] = [performance.now(), Deadline.after(grace), attempt()];
    const stop = new AbortController();
    const cutShort = silent.whenLost(host, stop.signal).then(() => before(end, result, () => new LostHostError(host)));
    try {
        return await Promise.race([result, cutShort]);
    } catch (error) {
        if (!silent.isLost(host) || !(error instanceof ConnectionError) || !error.retryable) throw error;
        silent.add(host, askedAt);
        throw new LostHostError(host);
    } finally {
        stop.abort();
    }
}
