import { type Deadline, throttled, waitFor } from "../../basics/deadline";
import { shortList } from "../../basics/text";
import { describeIsolation, failingIn, reasonsIn, regressions } from "../../decide/state/health";
import { describeFailing, deselected, minimumChecks, withAddOnsPending } from "../../decide/state/system-pods";
import type { NodeObject } from "../../model/cluster";
import { ACCEPT_DEGRADED, allPassed, CHECK, filterHealth, type NodeHealth, POD_CHECK } from "../../model/health";
import { redactedLine } from "../../model/secrets";
import type { Topic } from "../../basics/topics";
import { deniesByDefault } from "../health/default-deny";
import { mayAwaitEndOfTurn, type NodePods, podEvidence, podOf, readPods } from "../health/node-pods";
import { type ProbePod, withProbePod } from "../health/probe-pod";
import { checkTraffic } from "../health/traffic";
import { explainedWait } from "../service/explained-wait";
import { isAccepted, type NodeHost, podAdvice, type PodWait } from "./node-host";

/**
 * Milliseconds to wait for an add-on's pod that may be unable to recover before the uncordon or the `afterUpgrade`
 * hook.
 */
const ADD_ON_TIMEOUT = 60_000;
/** Milliseconds before and between the tests of whether existing nodes block pod traffic too (`deniesByDefault`). */
const COMPARISON_PAUSES = { interval: 5000, maxInterval: 120_000 };
/** Milliseconds for a new node's routes to appear. kube-router can take 30 s to reach the API. */
const ROUTES_TIMEOUT = 45_000;

const CHECK_NETWORK =
    "the CNI's pods and routes, and that the network passes pod traffic: on EC2, disable the source/destination check, and allow " +
    "BGP (TCP 179) and IP-in-IP or VXLAN between the nodes";

/**
 * Runs a node's health checks (safety.md 36): system pods, the start of a probe pod, and pod traffic. Waits until the
 * required checks pass, including the baseline (those that passed before the change), and warns about other failures.
 * Pod statuses are read again at the end, because after a restart the first ones may come from the previous kubelet.
 * `confirm` runs before that second read.
 */
export async function waitForPods(
    host: NodeHost,
    node: NodeObject,
    wait: PodWait,
    confirm?: (hasStartedPod: boolean) => Promise<void>,
): Promise<void> {
    const gracePeriod = wait.deadline.within(Math.min(ADD_ON_TIMEOUT, wait.deadline.remaining / 3));
    const first = await untilPodsReady(host, node, wait, gracePeriod);
    const network = await verifyNetwork(host, node, first.expected, wait);
    await confirm?.(network[CHECK.address]?.status === "ok");
    const last = await untilPodsReady(host, node, wait, gracePeriod);
    host.progress.health = { ...last.health, ...network };
    for (const warning of new Set(warningsAfter(host, last, network)))
        host.log.warn(redactedLine(warning, host.inputs));
}

function untilPodsReady(host: NodeHost, node: NodeObject, wait: PodWait, gracePeriod: Deadline): Promise<NodePods> {
    return explainedWait(host, {
        ...wait,
        poll: async () => {
            const found = await readPods(host, node, wait.deadline);
            const { baseline = {} } = host.progress;
            // A Node that has registered again gets the `labels` input only at the end of its update. Until then,
            // DaemonSets may not select it.
            const lacksLabels = Object.entries(host.inputs.labels).some(
                ([key, value]) => found.node.labels[key] !== value,
            );
            const mayDeselect = wait.mayDeselect === true || lacksLabels;
            let health = { ...found.health, ...(!mayDeselect && deselected(baseline, found)) };
            // After the grace period, stop waiting for add-on pods that may recover only after the uncordon or the
            // `afterUpgrade` hook.
            const isOverdue =
                gracePeriod.expired && wait.required === undefined && unmet(baseline, health, wait) !== undefined;
            if (isOverdue && (await mayAwaitEndOfTurn(host, found.node)))
                health = withAddOnsPending(health, found.daemonSets);
            return unmet(found.expected, health, wait) ?? { done: { ...found, health } };
        },
        pods: (deadline) => podEvidence(host, node, deadline),
        advice: () =>
            podAdvice(host, wait, `\`kubectl describe node ${node.name}\` and \`kubectl get pods,events -A\``),
    });
}

function verifyNetwork(host: NodeHost, node: NodeObject, expected: NodeHealth, wait: PodWait): Promise<NodeHealth> {
    return withProbePod(host.cluster, node, async (probe) => {
        const started =
            expected[CHECK.address]?.status === "ok" ? await untilPodStarts(host, probe, expected, wait) : {};
        const expectsTraffic = Object.keys(expected).includes(CHECK.kubelet) || probe.address !== undefined;
        return { ...started, ...(expectsTraffic && (await untilTrafficFlows(host, probe, expected, wait))) };
    });
}

function untilPodStarts(host: NodeHost, probe: ProbePod, expected: NodeHealth, wait: PodWait): Promise<NodeHealth> {
    return explainedWait(host, {
        ...wait,
        poll: async () => {
            const health = await probe.poll();
            return unmet(expected, health, wait) ?? { done: health };
        },
        // A pod's status does not show why its sandbox failed, so name the pod for the search in k0s's log.
        pods: async () => ({ awaited: [{ name: probe.name, fault: undefined }], ready: [] }),
        advice: () => podAdvice(host, wait, "the node's CNI pod and `kubectl -n kube-system get events`"),
    });
}

/**
 * Waits for the traffic checks. A new node has no baseline to show that traffic between nodes ever worked, and a
 * NetworkPolicy may block it, so that traffic is awaited only for `ROUTES_TIMEOUT`.
 */
async function untilTrafficFlows(
    host: NodeHost,
    probe: ProbePod,
    expected: NodeHealth,
    wait: PodWait,
): Promise<NodeHealth> {
    const { baseline } = host.progress;
    const gracePeriod = wait.deadline.within(baseline === undefined ? ROUTES_TIMEOUT : 0);
    // For a new node, list the Nodes again: others may have joined since the operation was planned.
    const observed = baseline ? host : { ...host, clusterFacts: { nodes: await host.cluster.kube.nodes() } };
    let isDenied = false;
    const compare = throttled(COMPARISON_PAUSES, async () => {
        isDenied = await deniesByDefault(observed, wait);
    });
    return waitFor({
        ...wait,
        host: host.target.address,
        interval: 500,
        advice: podAdvice(host, wait, `the host's firewall, network policies, ${CHECK_NETWORK}`),
        poll: async () => {
            // The pod's address changes if its sandbox is restarted.
            const pod = probe.address === undefined ? {} : await untilPodStarts(host, probe, expected, wait);
            const health = { ...pod, ...(await checkTraffic(observed, probe.address, baseline)) };
            const isBlocked = CHECK.local in failingIn(regressions(expected, health));
            if (isBlocked && !isDenied && baseline?.[CHECK.local] === undefined) await compare();
            // Existing nodes block this traffic too, so it indicates a network policy and not a broken node.
            if (isDenied) {
                const others = filterHealth(expected, (check) => check !== CHECK.local);
                return unmet(others, health, wait) ?? { done: health };
            }
            const isolation = gracePeriod.expired ? undefined : describeIsolation(health);
            return unmet(expected, health, wait) ?? (isolation === undefined ? { done: health } : { seen: isolation });
        },
    });
}

/** Describes the health checks that the wait still needs to pass. Undefined if there are none. */
function unmet(
    expected: NodeHealth,
    health: NodeHealth,
    { required }: PodWait,
): { seen: string; topic: Topic } | undefined {
    const reasons = reasonsIn({ ...failingIn(regressions(expected, health)), ...regressions(required ?? {}, health) });
    return reasons.length === 0 ? undefined : { seen: shortList(reasons), topic: "system-pods" };
}

function warningsAfter(host: NodeHost, { pods, daemonSets, health }: NodePods, network: NodeHealth): string[] {
    const { nodeName, inputs, progress, cluster } = host;
    // With `waitFor: "registered"`, pods that are absent or starting are expected.
    const minimum = inputs.waitFor === "registered" ? [] : minimumChecks(daemonSets);
    const withoutFault = minimum.filter((check) => podOf(check, pods)?.fault === undefined);
    const settled = pods.filter(({ component = "" }) => health[POD_CHECK + component]?.status !== "pending");
    const skipped = network[CHECK.address]?.what;
    const isolation = describeIsolation(network);
    return [
        ...describeFailing(settled, cluster.kube.now()),
        ...reasonsIn(failingIn(regressions(allPassed(withoutFault), health))),
        isAccepted(host) &&
            `${ACCEPT_DEGRADED} names ${nodeName}, so its pods and its network were not required to work`,
        progress.baseline?.[CHECK.address]?.status === "failing" &&
            "pods could not start before the change, so that was not checked afterwards",
        skipped !== undefined && `could not check that Node ${nodeName} can start pods: ${skipped}`,
        isolation !== undefined &&
            `its pods appear to be cut off from the other nodes: ${isolation}. Check network policies, ${CHECK_NETWORK}`,
    ].filter((warning) => warning !== false);
}
