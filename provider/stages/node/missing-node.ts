/** A kubelet registers its Node only when it starts, so a Node that another client deletes during a join stays missing. */
import { PORTS } from "../../adapters/k0s/paths";
import { type Deadline, type PollResult, waitFor } from "../../basics/deadline";
import type { HostOperation } from "../operation";
import { stage, stageValue } from "../stage";
import { COMMAND_SECONDS } from "../timing";

const STAGE = "checking for a deleted Node";
/** Milliseconds. A kubelet that can reach the API registers within seconds of opening its port. */
const REGISTRATION_TIMEOUT = 20_000;

/** True if the kubelet is running, and still registers no Node. */
export const isNodeLost = stage(STAGE, COMMAND_SECONDS, async (operation: HostOperation, deadline: Deadline) => {
    const { target, cluster, nodeName } = operation;
    const patience = deadline.within(REGISTRATION_TIMEOUT);
    const poll = async (): Promise<PollResult<boolean>> => {
        if ((await cluster.kube.node(nodeName)) !== undefined) return { done: false };
        // k0s may need minutes to import images before it starts the kubelet, and a restart would only delay that.
        if (!(await target.listeners(deadline)).some(({ port }) => port === PORTS.kubelet)) return { done: false };
        return patience.expired ? { done: true } : { pendingReason: `Node ${nodeName} is not registered` };
    };
    const isLost = await waitFor({ stage: STAGE, host: target.address, deadline, interval: 1000, poll });
    return stageValue(isLost, isLost ? `Node ${nodeName} is missing; the kubelet must register again` : undefined);
});
