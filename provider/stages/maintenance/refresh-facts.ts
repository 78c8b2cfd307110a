/**
 * Maintenance commands and reboots can change anything, so these stages read the host and the Nodes again, and update
 * `operation` in place.
 */
import type { Deadline } from "../../basics/deadline";
import { findNodeByName } from "../../model/membership/node-lookup";
import { throwIfNodeRenamed } from "../node/wait-for-node";
import type { HostOperation } from "../operation";
import { stageValue, stage, withWarning } from "../stage";
import { CHECK_SECONDS } from "../timing";
import { reprobe } from "../reprobe";

export const refreshHostFacts = stage(
    "probing the host again",
    CHECK_SECONDS,
    async (operation: HostOperation, deadline: Deadline) => {
        const { target, inputs } = operation;
        const hostFacts = await reprobe({ target, inputs }, deadline);
        throwIfNodeRenamed(Object.assign(operation, { hostFacts }));
    },
);

/**
 * Returns true if the Node was deleted meanwhile, for example by a cloud controller. The etcd member list is not read
 * again, and stays as it was when the operation was planned.
 */
export const refreshNodes = stage(
    "reading the Nodes again",
    CHECK_SECONDS,
    async (operation: HostOperation) => {
        const { cluster, clusterFacts, nodeName } = operation;
        const nodes = await cluster.kube.nodes();
        Object.assign(operation, { clusterFacts: { ...clusterFacts, nodes } });
        return stageValue(findNodeByName(nodes, nodeName)?.uid !== findNodeByName(clusterFacts.nodes, nodeName)?.uid);
    },
    { retriesApi: true },
);

/** Returns true if the drained Node has become schedulable. */
export const detectUncordon = stage(
    "checking the cordon",
    ({ timeouts }) => timeouts.api,
    async ({ cluster, nodeName }: HostOperation) =>
        (await cluster.kube.node(nodeName))?.unschedulable === false
            ? stageValue(true, withWarning(`another client has uncordoned Node ${nodeName}, so it is drained again`))
            : stageValue(false, "still cordoned"),
    { retriesApi: true },
);
