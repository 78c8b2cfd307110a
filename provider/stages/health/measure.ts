/** Measures a node's health. The callers decide which checks must pass. */
import { type PollResult, waitFor } from "../../basics/deadline";
import type { ClusterConnection } from "../../cluster/controller";
import { failingIn, nodeConditions } from "../../decide/state/health";
import { podHealth, type SystemFacts } from "../../decide/state/system-pods";
import type { NodeObject } from "../../model/cluster";
import { CHECK, type NodeHealth, PASSED } from "../../model/health";
import type { PodWait } from "../node/node-host";
import { withProbePod } from "./probe-pod";
import { checkTraffic, type Observed } from "./traffic";

/** Milliseconds. Allows for one retry, which the kubelet makes 10 to 15 s after it fails to create a pod's sandbox. */
const POD_START_TIMEOUT = 20_000;

export async function readSystemFacts({ kube }: ClusterConnection, known: NodeObject): Promise<SystemFacts> {
    const [node = known, pods, daemonSets] = await Promise.all([
        kube.node(known.name),
        kube.system.podsOn(known.name),
        kube.system.daemonSets(),
    ]);
    return { node, pods, daemonSets, announced: [], now: kube.now() };
}

/** The checks that need only the statuses of the Node and its pods. */
export function reportedHealth(facts: SystemFacts): NodeHealth {
    return { ...nodeConditions(facts.node), ...podHealth(facts) };
}

/** The checks that need a probe pod or a connection. */
export function measureNetwork(
    observed: Observed,
    node: NodeObject,
    { stage, deadline }: PodWait,
): Promise<NodeHealth> {
    return withProbePod(observed.cluster, node, async (probe) => {
        const startDeadline = deadline.within(POD_START_TIMEOUT);
        const poll = async (): Promise<PollResult<NodeHealth>> => {
            const health = await probe.poll();
            const { status, what = "" } = health[CHECK.address] ?? PASSED;
            if (status === "failing" && !startDeadline.expired) return { seen: what };
            const { address } = probe;
            const traffic = await checkTraffic(observed, address);
            // Check that the pod still exists: a concurrent operation that tests this Node deletes all its probe pods
            // when it finishes.
            if (address !== undefined && Object.keys(failingIn(traffic)).length > 0) await probe.poll();
            return probe.address === address
                ? { done: { ...health, ...traffic } }
                : { seen: "the probe pod was deleted" };
        };
        return waitFor({ stage, host: node.name, deadline, poll });
    });
}
