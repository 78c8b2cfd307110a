import { adviceText, RefusedError } from "../../basics/errors";
import { memberIdToHex } from "../../model/cluster";
import type { HostOperation } from "../operation";
import { reprobeScope } from "../reprobe";

/**
 * Rechecks the etcd cluster ID before a host is reset. While the controller was being drained and removed from etcd, it
 * may have been restarted without its data and formed a separate cluster. A reset would destroy the only copy of that
 * cluster's data (safety.md 2).
 */
export async function verifySameEtcdCluster(operation: HostOperation): Promise<void> {
    const { helperControllerFacts } = operation.cluster;
    const { data, units } = await reprobeScope(operation, "peer");
    const { etcdIds } = data;
    // Stopping the service is how the user confirms that the data is not needed.
    const isRunning = units.controller?.activeState !== "inactive";
    if (!isRunning || etcdIds === undefined || etcdIds.clusterId === helperControllerFacts.etcdClusterId) return;
    throw new RefusedError({
        stage: "stopping k0s",
        host: operation.inputs.host,
        what: `its etcd now belongs to a different cluster: ${memberIdToHex(etcdIds.clusterId)}, not ${memberIdToHex(helperControllerFacts.etcdClusterId)}`,
        advice: adviceText([
            "The controller has left the cluster, but its host was not reset.",
            "If its data is not needed, stop k0s there (`systemctl stop k0scontroller`) and run again, which " +
                "resets the host and erases that data.",
        ]),
        concern: "unfit-host",
        topic: "second-cluster",
    });
}
