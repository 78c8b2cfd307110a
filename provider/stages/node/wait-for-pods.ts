/**
 * A Ready Node may still be unable to run pods. So after a join or an update, this file checks the node's system pods,
 * starts a short-lived "probe pod" on the node, and tests pod traffic (safety.md 36).
 *
 * The current results (`health`) are compared with three sets of checks:
 * - `baseline`: the results from before the update. A new node has no baseline.
 * - `expected`: the essential components, plus the checks that passed in the baseline. These checks must not fail,
 *   but may be "pending" (postponed), for example while the Node is cordoned.
 * - `wait.required`: set only for the wait after the uncordon. These checks may no longer be pending.
 *
 * An "add-on" is a DaemonSet that is not an essential component, such as a CSI driver.
 */
import { type Concern } from "../../basics/concerns";
import { type Deadline, throttled, waitFor } from "../../basics/deadline";
import { formatMessage } from "../../basics/message";
import { shortList } from "../../basics/text";
import { describeIsolation, failingChecks, collectReasons, findRegressions } from "../../decide/health/health";
import {
    describeFailingPods,
    findUnmatchedDaemonSets,
    minimumChecks,
    withAddOnsPending,
} from "../../decide/health/system-pods";
import type { NodeObject } from "../../model/cluster";
import {
    ACCEPT_DEGRADED_ENV,
    markAllPassed,
    HEALTH_CHECK,
    filterHealth,
    type NodeHealth,
    POD_CHECK_PREFIX,
} from "../../model/checks/health";
import { redactToSingleLine } from "../../model/options/secrets";
import { isDefaultDenyNetwork } from "../health/default-deny";
import {
    mayRecoverAfterUpdate,
    type NodePods,
    collectPodEvidence,
    findPodForCheck,
    readNodePods,
} from "../health/node-pods";
import { type ProbePod, withProbePod } from "../health/probe-pod";
import { checkTraffic } from "../health/traffic";
import { waitWithDiagnosis } from "../service/wait-with-diagnosis";
import { isHealthWaived, type NodeHealthContext, healthCheckAdvice, type PodWaitOptions } from "./node-host";

/**
 * Milliseconds to wait for an add-on's pod that may be unable to recover before the uncordon or the `afterUpgrade`
 * hook.
 */
const ADD_ON_TIMEOUT = 60_000;
/** How often, in milliseconds, to test whether existing nodes block pod traffic too. */
const DENY_CHECK_INTERVALS = { interval: 5000, maxInterval: 120_000 };
/** Milliseconds for a new node's routes to appear. kube-router can take 30 s to reach the API. */
const ROUTES_TIMEOUT = 45_000;

export const NETWORK_ADVICE =
    "the CNI's pods and routes, and that the network passes pod traffic: on EC2, disable the source/destination check, and allow " +
    "BGP (TCP 179) and IP-in-IP or VXLAN between the nodes";

/**
 * Waits until the expected checks pass, and warns about other failures.
 *
 * Right after a restart, pod statuses may still come from the previous kubelet. So the system pods are checked a second
 * time, after `confirmKubelet` has verified that the new kubelet is running.
 */
export async function waitForPods(
    host: NodeHealthContext,
    node: NodeObject,
    wait: PodWaitOptions,
    confirmKubelet?: (hasStartedPod: boolean) => Promise<void>,
): Promise<void> {
    const addOnDeadline = wait.deadline.within(Math.min(ADD_ON_TIMEOUT, wait.deadline.remaining / 3));
    const initialPods = await waitForSystemPods(host, node, wait, addOnDeadline);
    const networkHealth = await verifyNetwork(host, node, initialPods.expected, wait);
    const hasStartedPod = networkHealth[HEALTH_CHECK.address]?.status === "ok";
    await confirmKubelet?.(hasStartedPod);
    const finalPods = await waitForSystemPods(host, node, wait, addOnDeadline);
    host.progress.health = { ...finalPods.health, ...networkHealth };
    for (const warning of new Set(collectHealthWarnings(host, finalPods, networkHealth)))
        host.log.warn(redactToSingleLine(warning, host.inputs));
    if (wait.isTrafficCheckedLater !== true) warnIfCutOff(host);
}

export function warnIfCutOff(host: NodeHealthContext): void {
    const isolation = describeIsolation(host.progress.health ?? {});
    if (isolation !== undefined)
        host.log.warn(
            formatMessage({
                what: "its pods appear to be cut off from the other nodes",
                evidence: redactToSingleLine(isolation, host.inputs),
                advice: `Check network policies, ${NETWORK_ADVICE}.`,
            }),
        );
}

function waitForSystemPods(
    host: NodeHealthContext,
    node: NodeObject,
    wait: PodWaitOptions,
    addOnDeadline: Deadline,
): Promise<NodePods> {
    return waitWithDiagnosis(host, {
        ...wait,
        poll: async () => {
            const nodePods = await readNodePods(host, node, wait.deadline);
            const { baseline = {} } = host.progress;
            let health = nodePods.health;
            if (!mayLosePods(host, nodePods.node, wait))
                health = { ...health, ...findUnmatchedDaemonSets(baseline, nodePods) };
            // After the grace period, stop waiting for add-on pods that may recover only after the uncordon or the
            // `afterUpgrade` hook.
            const isOverdue =
                addOnDeadline.expired &&
                wait.required === undefined &&
                describeUnmetChecks(baseline, health, wait) !== undefined;
            if (isOverdue && (await mayRecoverAfterUpdate(host, nodePods.node)))
                health = withAddOnsPending(health, nodePods.daemonSets);
            return describeUnmetChecks(nodePods.expected, health, wait) ?? { done: { ...nodePods, health } };
        },
        readPods: (deadline) => collectPodEvidence(host, node, deadline),
        advice: () =>
            healthCheckAdvice(host, wait, `\`kubectl describe node ${node.name}\` and \`kubectl get pods,events -A\``),
    });
}

/** True if a known change of labels or taints would explain why a DaemonSet no longer selects this Node. */
function mayLosePods({ inputs }: NodeHealthContext, node: NodeObject, wait: PodWaitOptions): boolean {
    // A Node that has registered again gets the `labels` input only at the end of its update. Until then, DaemonSets
    // may not select it.
    const lacksLabels = Object.entries(inputs.labels).some(([key, value]) => node.labels[key] !== value);
    return wait.mayLoseDaemonSetPods === true || lacksLabels;
}

function verifyNetwork(
    host: NodeHealthContext,
    node: NodeObject,
    expected: NodeHealth,
    wait: PodWaitOptions,
): Promise<NodeHealth> {
    return withProbePod(host.cluster, node, async (probe) => {
        // The `address` check passes once a new pod on the Node has an IP address.
        const podStartHealth =
            expected[HEALTH_CHECK.address]?.status === "ok" ? await waitForProbePod(host, probe, expected, wait) : {};
        const expectsTraffic = Object.keys(expected).includes(HEALTH_CHECK.kubelet) || probe.address !== undefined;
        const trafficHealth = expectsTraffic ? await waitForTraffic(host, probe, expected, wait) : {};
        return { ...podStartHealth, ...trafficHealth };
    });
}

function waitForProbePod(
    host: NodeHealthContext,
    probe: ProbePod,
    expected: NodeHealth,
    wait: PodWaitOptions,
): Promise<NodeHealth> {
    return waitWithDiagnosis(host, {
        ...wait,
        poll: async () => {
            const health = await probe.poll();
            return describeUnmetChecks(expected, health, wait) ?? { done: health };
        },
        // A pod's status does not show why its sandbox failed, so name the pod for the search in k0s's log.
        readPods: async () => ({ awaited: [{ name: probe.name, fault: undefined }], ready: [] }),
        advice: () => healthCheckAdvice(host, wait, "the node's CNI pod and `kubectl -n kube-system get events`"),
    });
}

/**
 * Waits for the traffic checks. For a new node, traffic to and from other nodes is awaited only for `ROUTES_TIMEOUT`. A
 * NetworkPolicy may block that traffic on purpose, and no baseline shows that it ever worked.
 */
async function waitForTraffic(
    host: NodeHealthContext,
    probe: ProbePod,
    expected: NodeHealth,
    wait: PodWaitOptions,
): Promise<NodeHealth> {
    const { baseline } = host.progress;
    const routesDeadline = wait.deadline.within(baseline === undefined ? ROUTES_TIMEOUT : 0);
    // For a new node, list the Nodes again: others may have joined since the operation was planned.
    const hostWithNodes = baseline ? host : { ...host, clusterFacts: { nodes: await host.cluster.kube.nodes() } };
    let isDeniedByDefault = false;
    const checkDefaultDeny = throttled(DENY_CHECK_INTERVALS, async () => {
        isDeniedByDefault = await isDefaultDenyNetwork(hostWithNodes, wait);
    });
    return waitFor({
        ...wait,
        host: host.target.address,
        interval: 500,
        advice: healthCheckAdvice(host, wait, `the host's firewall, network policies, ${NETWORK_ADVICE}`),
        poll: async () => {
            // The pod's address changes if its sandbox is restarted.
            const podStartHealth =
                probe.address === undefined ? {} : await waitForProbePod(host, probe, expected, wait);
            const health = { ...podStartHealth, ...(await checkTraffic(hostWithNodes, probe.address, baseline)) };
            // The `local` check tests traffic from the host to the probe pod on the same Node.
            const isBlocked = HEALTH_CHECK.local in failingChecks(findRegressions(expected, health));
            if (isBlocked && !isDeniedByDefault && baseline?.[HEALTH_CHECK.local] === undefined)
                await checkDefaultDeny();
            // Existing nodes block this traffic too, so it indicates a network policy and not a broken node.
            if (isDeniedByDefault) {
                const remainingChecks = filterHealth(expected, (check) => check !== HEALTH_CHECK.local);
                return describeUnmetChecks(remainingChecks, health, wait) ?? { done: health };
            }
            const isolation = routesDeadline.expired ? undefined : describeIsolation(health);
            const unmetChecks = describeUnmetChecks(expected, health, wait);
            if (unmetChecks !== undefined) return unmetChecks;
            return isolation === undefined ? { done: health } : { pendingReason: isolation };
        },
    });
}

/** Returns a poll result that continues the wait, or undefined if no check is unmet. */
function describeUnmetChecks(
    expected: NodeHealth,
    health: NodeHealth,
    { required }: PodWaitOptions,
): { pendingReason: string; concern: Concern } | undefined {
    const reasons = collectReasons({
        ...failingChecks(findRegressions(expected, health)),
        ...findRegressions(required ?? {}, health),
    });
    return reasons.length === 0 ? undefined : { pendingReason: shortList(reasons), concern: "system-pods" };
}

function collectHealthWarnings(
    host: NodeHealthContext,
    { pods, daemonSets, health }: NodePods,
    networkHealth: NodeHealth,
): string[] {
    const { nodeName, inputs, progress, cluster } = host;
    // With `waitFor: "registered"`, pods that are absent or starting are expected.
    const essentialChecks = inputs.waitFor === "registered" ? [] : minimumChecks(daemonSets);
    const checksWithoutPodFault = essentialChecks.filter((check) => findPodForCheck(check, pods)?.fault === undefined);
    const nonPendingPods = pods.filter(
        ({ component = "" }) => health[POD_CHECK_PREFIX + component]?.status !== "pending",
    );
    const skipReason = networkHealth[HEALTH_CHECK.address]?.what;
    const warnings = [
        ...describeFailingPods(nonPendingPods, cluster.kube.now()),
        ...collectReasons(failingChecks(findRegressions(markAllPassed(checksWithoutPodFault), health))),
    ];
    if (isHealthWaived(host))
        warnings.push(
            `${ACCEPT_DEGRADED_ENV} names ${nodeName}, so its pods and its network were not required to work`,
        );
    if (progress.baseline?.[HEALTH_CHECK.address]?.status === "failing")
        warnings.push("pods could not start before the change, so that was not checked afterwards");
    if (skipReason !== undefined) warnings.push(`could not check that Node ${nodeName} can start pods: ${skipReason}`);
    return warnings;
}
