import { isFailure } from "../basics/errors";
import { deepPrintable } from "../basics/text";
import { readCluster } from "../cluster/cluster-view";
import type { ClusterQueryInputs } from "../inputs/query-inputs";
import { LOCK_NAMESPACE, LOCK_SELECTOR } from "../lock";
import { type ClusterReport, buildClusterReport } from "./report";
import { type CallerOptions, withClusterConnection } from "./cluster-connection";

/**
 * Reports the cluster's current state, and changes nothing. With `inputs.optional`, returns undefined instead of
 * failing if the cluster cannot be read.
 */
export async function queryCluster(
    inputs: ClusterQueryInputs,
    caller: CallerOptions,
): Promise<ClusterReport | undefined> {
    try {
        return await withClusterConnection(inputs, caller, async (cluster, deadline) => {
            const { kube, etcd } = cluster;
            const [facts, leases, { version: etcdVersion }, mke] = await Promise.all([
                readCluster(cluster, {}, deadline),
                kube.leases(LOCK_NAMESPACE, LOCK_SELECTOR),
                etcd.status(),
                kube.mke.config(),
            ]);
            const mkeVersion = mke?.appliedVersion ?? mke?.version;
            return deepPrintable(buildClusterReport(facts, { leases, etcdVersion, mkeVersion }));
        });
    } catch (error) {
        if (inputs.optional && isFailure(error)) return undefined;
        throw error;
    }
}
