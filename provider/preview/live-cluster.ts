/** Reads the cluster for a live check that cannot start from the node's own host. */
import { Deadline } from "../basics/deadline";
import type { ClusterConnection } from "../cluster/helper";
import { readCachedCluster } from "../cluster/snapshot-cache";
import type { ClusterFacts } from "../model/cluster";
import type { NodeInputs } from "../model/inputs";
import { READ_CLUSTER_SECONDS } from "../operations/reconcile/probe-host";
import { newNode } from "../operations/reconcile/session";
import { withClusterOf } from "../operations/reconcile/with-cluster-of";
import type { Run } from "../run/run";

/** Connects through one of the controllers in `inputs`, and stays connected while `use` runs. */
export function withClusterFacts<T>(
    run: Run,
    inputs: NodeInputs,
    use: (cluster: ClusterFacts, connection: ClusterConnection) => T | Promise<T>,
): Promise<T> {
    const deadline = Deadline.afterSeconds(READ_CLUSTER_SECONDS);
    return withClusterOf(
        newNode(run, inputs, {}),
        deadline,
        async (connection) => use(await readCachedCluster(connection, deadline), connection),
        { unresponsiveHosts: run.unresponsiveHosts },
    );
}
