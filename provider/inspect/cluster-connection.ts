import { createHostPool } from "../adapters/ssh/pool";
import { Deadline, waitFor } from "../basics/deadline";
import { isFailure, type MkeError } from "../basics/errors";
import { omitUndefined } from "../basics/omit-undefined";
import { prefixedLog } from "../basics/log";
import { withProgressLog } from "../basics/progress";
import { FIND_HELPER_STAGE } from "../cluster/same-cluster";
import { type ClusterConnection, connectCluster, type HelperRequest } from "../cluster/helper";
import type { HostOpener } from "../cluster/shared-controller";
import type { QueryInputs } from "../inputs/query-inputs";
import { connectThroughState, hostKeysOf, type StoredHelpers } from "./stored-helpers";

/** Options of the caller. `name` prefixes its log lines, and `onLogLine` receives them (default: standard output). */
export interface CallerOptions {
    readonly name: string;
    readonly onLogLine?: (line: string) => void;
    /**
     * Retry connecting until the timeout if the failure may be transient, such as a restarting controller. Default
     * false.
     */
    readonly shouldRetryConnect?: boolean;
    /**
     * The action changes the cluster, so all controllers that respond must belong to the same cluster (safety.md 1).
     * Default false.
     */
    readonly modifiesCluster?: boolean;
    /** What the state of a program's stack adds to the listed controllers. */
    readonly stored?: StoredHelpers;
    /** The SSH host key that a stack's state pins for an address. Default: according to `stored`. */
    readonly pinnedKeyAt?: (host: string) => string | undefined;
}

const { openHost, closeAll } = createHostPool();
/** Call `openHost` only inside a `withClusterConnection` action; otherwise nothing closes the connection. */
export { openHost };
let runningActions = 0;

/**
 * Connects to the cluster through its first usable controller (the "helper"), and runs the action. The SSH connections
 * are shared, and are closed when the last running action ends, so that they do not keep the process alive.
 * `withoutHelper` runs instead of the action if no controller is usable.
 */
export async function withClusterConnection<T>(
    { cluster: { controllers, id, caFingerprint }, timeout }: QueryInputs,
    { name, onLogLine, shouldRetryConnect = false, modifiesCluster = false, stored, ...caller }: CallerOptions,
    action: (cluster: ClusterConnection, deadline: Deadline) => Promise<T>,
    withoutHelper?: (error: MkeError, request: HelperRequest, deadline: Deadline) => Promise<T>,
): Promise<T> {
    const log = prefixedLog(name, onLogLine);
    const pinnedKeyAt = caller.pinnedKeyAt ?? (stored && hostKeysOf(stored));
    const openPinned: HostOpener = (host, connection) => openHost(host, connection, pinnedKeyAt?.(host));
    const request = {
        candidates: controllers,
        target: undefined,
        openHost: pinnedKeyAt === undefined ? openHost : openPinned,
        log,
        isReadOnlyCaller: !modifiesCluster,
        expectedCluster: omitUndefined({ clusterId: id, caFingerprint }),
    };
    const overallDeadline = Deadline.afterSeconds(timeout, "timeout");
    runningActions += 1;
    try {
        return await withProgressLog(log, "inspecting the cluster", overallDeadline, async (deadline) => {
            const connect = (): Promise<ClusterConnection> =>
                stored === undefined
                    ? connectCluster(request, deadline)
                    : connectThroughState(request, stored, deadline);
            const poll = async (): Promise<{ done: ClusterConnection }> => ({ done: await connect() });
            return (shouldRetryConnect ? waitFor({ stage: FIND_HELPER_STAGE, deadline, poll }) : connect()).then(
                (cluster) => action(cluster, deadline).finally(() => cluster.close()),
                (error: unknown) => {
                    if (withoutHelper === undefined || !isFailure(error)) throw error;
                    return withoutHelper(error, request, deadline);
                },
            );
        });
    } finally {
        runningActions -= 1;
        if (runningActions === 0) closeAll();
    }
}
