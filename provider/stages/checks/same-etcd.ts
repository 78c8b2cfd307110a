import { Deadline } from "../../basics/deadline";
import { RefusedError } from "../../basics/errors";
import { memberIdToHex } from "../../model/cluster";
import type { HostOperation } from "../operation";
import { COMMAND_SECONDS } from "../timing";

/**
 * Between the decision and the reset of a controller lie its drain and its leave: somebody may have started it without its data meanwhile, as
 * a cluster of its own. What that holds exists nowhere else (safety.md 2).
 */
export async function proveSameEtcd({ target, inputs, cluster: { helperFacts } }: HostOperation): Promise<void> {
    const { dataDir, k0s } = inputs;
    const { data, units } = await target.probe(
        { dataDir, k0sPath: k0s.installPath },
        Deadline.afterSeconds(COMMAND_SECONDS),
    );
    const { etcdIds } = data;
    // Whoever stopped it there needs nothing of it.
    const runs = units.controller?.active !== "inactive";
    if (!runs || etcdIds === undefined || etcdIds.clusterId === helperFacts.etcdClusterId) return;
    throw new RefusedError({
        stage: "stopping k0s",
        host: inputs.host,
        what: `its etcd now belongs to a different cluster: ${memberIdToHex(etcdIds.clusterId)}, not ${memberIdToHex(helperFacts.etcdClusterId)}`,
        advice:
            "The controller has left the cluster, but its host was not reset. If its data is not needed, stop k0s there " +
            "(`systemctl stop k0scontroller`) and run again, which resets the host and erases that data.",
        topic: "second-cluster",
    });
}
