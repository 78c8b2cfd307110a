import { newHosts } from "../adapters/ssh/pool";
import { Deadline, waitFor } from "../basics/deadline";
import { defined } from "../basics/defined";
import { prefixedLog } from "../basics/log";
import { withProgressLog } from "../basics/progress";
import { FINDING_HELPER } from "../cluster/agreement";
import { type ClusterConnection, connectCluster } from "../cluster/helper";
import type { QueryInputs } from "../inputs/functions";

/** Options of the caller. `name` prefixes its log lines, and `onLogLine` receives them (default: standard output). */
export interface Caller {
    readonly name: string;
    readonly onLogLine?: (line: string) => void;
    /**
     * Retry connecting until the timeout if the failure may be transient, such as a restarting controller. Default
     * false.
     */
    readonly retriesConnect?: boolean;
    /**
     * The action changes the cluster, so all controllers that respond must belong to the same cluster (safety.md 1).
     * Default false.
     */
    readonly changes?: boolean;
}

const { openHost, closeAll } = newHosts();
/** Call `openHost` only inside a `withClusterConnection` action; otherwise nothing closes the connection. */
export { openHost };
let runningActions = 0;

/**
 * Connects to the cluster through its first usable controller, and runs the action. The SSH connections are shared, and
 * are closed when the last running action ends, so that they do not keep the process alive.
 */
export async function withClusterConnection<T>(
    { cluster: { controllers, id, caFingerprint }, timeout }: QueryInputs,
    { name, onLogLine, retriesConnect = false, changes = false }: Caller,
    action: (cluster: ClusterConnection, deadline: Deadline) => Promise<T>,
): Promise<T> {
    const log = prefixedLog(name, onLogLine);
    const request = {
        ...{ candidates: controllers, target: undefined, openHost, log, isReadOnlyCaller: !changes },
        pins: defined({ clusterId: id, caFingerprint }),
    };
    const limit = Deadline.afterSeconds(timeout, "timeout");
    runningActions += 1;
    try {
        return await withProgressLog(log, "inspecting the cluster", limit, async (deadline) => {
            const connect = (): Promise<ClusterConnection> => connectCluster(request, deadline);
            const poll = async (): Promise<{ done: ClusterConnection }> => ({ done: await connect() });
            const cluster = await (retriesConnect ? waitFor({ stage: FINDING_HELPER, deadline, poll }) : connect());
            return action(cluster, deadline).finally(() => cluster.close());
        });
    } finally {
        runningActions -= 1;
        if (runningActions === 0) closeAll();
    }
}
