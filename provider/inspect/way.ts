import { newHosts } from "../adapters/ssh/pool";
import { Deadline, waitFor } from "../basics/deadline";
import { defined } from "../basics/defined";
import { prefixedLog } from "../basics/log";
import { tellingProgress } from "../basics/progress";
import { FINDING_HELPER } from "../cluster/agreement";
import { type ClusterConnection, connectCluster } from "../cluster/helper";
import type { LookInputs } from "../inputs/functions";

/** Who asks, for the log, and where its lines go; default standard output. */
export interface Asker {
    readonly name: string;
    readonly tell?: (line: string) => void;
    /** Tries again for as long as there is time, where what is in the way may pass: a controller that restarts. Default false. */
    readonly patient?: boolean;
    /** The action changes the cluster, so all controllers that respond must agree on it (safety.md 1). Default false. */
    readonly changes?: boolean;
}

const { openHost, closeAll } = newHosts();
/** For use within an action of `throughCluster`, which closes the connections. */
export { openHost };
let looks = 0;

/**
 * Runs the action on a cluster, through the first of its controllers that can be used. With the last action of this process the
 * connections end: no program is to be kept alive by what it has looked at.
 */
export async function throughCluster<T>(
    { cluster: { controllers, id, caFingerprint }, timeout }: LookInputs,
    { name, tell, patient = false, changes = false }: Asker,
    action: (cluster: ClusterConnection, deadline: Deadline) => Promise<T>,
): Promise<T> {
    const log = prefixedLog(name, tell);
    const request = {
        ...{ candidates: controllers, target: undefined, openHost, log, onlyToRead: !changes },
        pins: defined({ clusterId: id, caFingerprint }),
    };
    const limit = Deadline.afterSeconds(timeout, "timeout");
    looks += 1;
    try {
        return await tellingProgress(log, "inspecting the cluster", limit, async (deadline) => {
            const connect = (): Promise<ClusterConnection> => connectCluster(request, deadline);
            const look = async (): Promise<{ done: ClusterConnection }> => ({ done: await connect() });
            const cluster = await (patient ? waitFor({ stage: FINDING_HELPER, deadline, look }) : connect());
            return action(cluster, deadline).finally(() => cluster.close());
        });
    } finally {
        looks -= 1;
        if (looks === 0) closeAll();
    }
}
