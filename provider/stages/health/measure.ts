/** Measures a node's health. The callers decide which checks must pass. */
import { type Deadline, type PollResult, waitFor } from "../../basics/deadline";
import type { ClusterConnection } from "../../cluster/controller";
import { hasJustFailed } from "../../decide/health/glitches";
import {
    collectReasons,
    failingChecks,
    nodeConditions,
    nonPassingChecks,
    withEarlierPasses,
} from "../../decide/health/health";
import { podHealth, type SystemPodFacts } from "../../decide/health/system-pods";
import type { NodeObject } from "../../model/cluster";
import { HEALTH_CHECK, type NodeHealth, PASSED, POD_CHECK_PREFIX } from "../../model/checks/health";
import { sampleUntilLasting, type SamplingOptions } from "../lasting";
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

/** For a measurement that decides what is required later: a pod that has only just failed gets time to recover. */
export function readSteadySystemFacts(
    cluster: ClusterConnection,
    node: NodeObject,
    wait: SamplingOptions,
): Promise<SystemPodFacts> {
    const findExcuse = (facts: SystemPodFacts): string | undefined => {
        const failing = failingChecks(podHealth(facts));
        const pod = facts.pods.find(
            (pod) => POD_CHECK_PREFIX + (pod.component ?? "") in failing && hasJustFailed(pod, facts.now),
        );
        return pod && `pod ${pod.name} has only just failed`;
    };
    return sampleUntilLasting(wait, () => readSystemFacts(cluster, node), findExcuse);
}

/** The checks that need only the statuses of the Node and its pods. */
export function healthFromStatuses(facts: SystemPodFacts): NodeHealth {
    return { ...nodeConditions(facts.node), ...podHealth(facts) };
}

/**
 * Starts a probe pod (a temporary pause pod) on the Node, waits for its IP address, and tests the node's traffic. Traffic
 * that does not pass is tested again for `patienceMs`, and one success counts.
 */
export function measureNetwork(
    subject: NodeUnderTest,
    node: NodeObject,
    { stage, deadline }: PodWaitOptions,
    patienceMs = 0,
): Promise<NodeHealth> {
    return withProbePod(subject.cluster, node, async (probe) => {
        const startDeadline = deadline.within(POD_START_TIMEOUT);
        let traffic: NodeHealth = {};
        let patience: Deadline | undefined;
        const poll = async (): Promise<PollResult<NodeHealth>> => {
            const health = await probe.poll();
            // While the pod is still starting, its address check is "failing", so keep polling.
            const { status, what = "" } = health[HEALTH_CHECK.address] ?? PASSED;
            if (status === "failing" && !startDeadline.expired) return { pendingReason: what };
            const { address } = probe;
            const isLastTest = patienceMs === 0 || patience?.expired === true;
            patience ??= deadline.within(patienceMs);
            traffic = withEarlierPasses(traffic, await checkTraffic(subject, address));
            // Check that the pod still exists: a concurrent operation that tests this Node deletes all its probe pods
            // when it finishes.
            if (address !== undefined && Object.keys(failingChecks(traffic)).length > 0) await probe.poll();
            if (probe.address !== address) return { pendingReason: "the probe pod was deleted" };
            const [problem] = collectReasons(nonPassingChecks(traffic));
            return problem === undefined || isLastTest || deadline.expired
                ? { done: { ...health, ...traffic } }
                : { pendingReason: problem };
        };
        return waitFor({ stage, host: node.name, deadline, poll });
    });
}
