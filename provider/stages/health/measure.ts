/** Measures a node's health. The callers decide which checks must pass. */
import { type PollResult, waitFor } from "../../basics/deadline";
import type { ClusterConnection } from "../../cluster/controller";
import { failingChecks, nodeConditions } from "../../decide/health/health";
import { podHealth, type SystemPodFacts } from "../../decide/health/system-pods";
import type { NodeObject } from "../../model/cluster";
import { HEALTH_CHECK, type NodeHealth, PASSED } from "../../model/checks/health";
import type { PodWaitOptions } from "../node/node-host";
import { withProbePod } from "./probe-pod";
import { checkTraffic, type NodeUnderTest } from "./traffic";

/** Milliseconds. Allows for one retry, which the kubelet makes 10 to 15 s after it fails to create a pod's sandbox. */
const POD_START_TIMEOUT = 20_000;

export async function readSystemFacts({ kube }: ClusterConnection, cachedNode: NodeObject): Promise<SystemPodFacts> {
    const [node = cachedNode, pods, daemonSets] = await Promise.all([
        kube.node(cachedNode.name),
        kube.system.podsOn(cachedNode.name),
        kube.system.daemonSets(),
    ]);
    return { node, pods, daemonSets, expectedComponents: [], now: kube.now() };
}

/** The checks that need only the statuses of the Node and its pods. */
export function healthFromStatuses(facts: SystemPodFacts): NodeHealth {
    return { ...nodeConditions(facts.node), ...podHealth(facts) };
}

/** Starts a probe pod (a temporary pause pod) on the Node, waits for its IP address, and tests the node's traffic. */
export function measureNetwork(
    subject: NodeUnderTest,
    node: NodeObject,
    { stage, deadline }: PodWaitOptions,
): Promise<NodeHealth> {
    return withProbePod(subject.cluster, node, async (probe) => {
        const startDeadline = deadline.within(POD_START_TIMEOUT);
        const poll = async (): Promise<PollResult<NodeHealth>> => {
            const health = await probe.poll();
            // While the pod is still starting, its address check is "failing", so keep polling.
            const { status, what = "" } = health[HEALTH_CHECK.address] ?? PASSED;
            if (status === "failing" && !startDeadline.expired) return { pendingReason: what };
            const { address } = probe;
            const traffic = await checkTraffic(subject, address);
            // Check that the pod still exists: a concurrent operation that tests this Node deletes all its probe pods
            // when it finishes.
            if (address !== undefined && Object.keys(failingChecks(traffic)).length > 0) await probe.poll();
            return probe.address === address
                ? { done: { ...health, ...traffic } }
                : { pendingReason: "the probe pod was deleted" };
        };
        return waitFor({ stage, host: node.name, deadline, poll });
    });
}
