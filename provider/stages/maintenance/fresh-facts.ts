/**
 * Maintenance commands and reboots can change anything, so these stages read the host and the Nodes again, and update
 * `operation` in place.
 */
import type { Deadline } from "../../basics/deadline";
import { nodeNamed } from "../../model/named";
import { refuseRenamed } from "../node/wait-for-node";
import type { HostOperation } from "../operation";
import { answer, stage, withWarning } from "../stage";
import { CHECK_SECONDS } from "../timing";

export const probeAgain = stage(
    "probing the host again",
    CHECK_SECONDS,
    async (operation: HostOperation, deadline: Deadline) => {
        const { target, inputs } = operation;
        const hostFacts = await target.probe({ dataDir: inputs.dataDir, k0sPath: inputs.k0s.installPath }, deadline);
        refuseRenamed(Object.assign(operation, { hostFacts }));
    },
);

/**
 * Returns true if the Node was deleted meanwhile, for example by a cloud controller. The etcd member list is not read
 * again, and stays as it was when the operation was planned.
 */
export const readNodesAgain = stage(
    "reading the Nodes again",
    CHECK_SECONDS,
    async (operation: HostOperation) => {
        const { cluster, clusterFacts, nodeName } = operation;
        const nodes = await cluster.kube.nodes();
        Object.assign(operation, { clusterFacts: { ...clusterFacts, nodes } });
        return answer(nodeNamed(nodes, nodeName)?.uid !== nodeNamed(clusterFacts.nodes, nodeName)?.uid);
    },
    { retriesApi: true },
);

/** Returns true if the drained Node has become schedulable. */
export const checkCordon = stage(
    "checking the cordon",
    ({ timeouts }) => timeouts.api,
    async ({ cluster, nodeName }: HostOperation) =>
        (await cluster.kube.node(nodeName))?.unschedulable === false
            ? answer(true, withWarning(`another client has uncordoned Node ${nodeName}, so it is drained again`))
            : answer(false, "still cordoned"),
    { retriesApi: true },
);
