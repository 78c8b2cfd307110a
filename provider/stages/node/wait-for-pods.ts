import { BALANCER_KUBECONFIG } from "../../adapters/k0s/balancer";
import { type Deadline, waitFor } from "../../basics/deadline";
import { shortList } from "../../basics/text";
import type { PodEvidence } from "../../decide/host/wait-cause";
import { describeIsolation, failingIn, reasonsIn, regressions } from "../../decide/state/health";
import { describeFailing, hasFailed, minimumChecks, type SystemFacts } from "../../decide/state/system-pods";
import type { NodeObject } from "../../model/cluster";
import { ACCEPT_DEGRADED, allPassed, CHECK, type NodeHealth, PASSED, POD_CHECK } from "../../model/health";
import { redactedLine } from "../../model/secrets";
import { BALANCER, REQUIRED_DAEMON_SETS, type SystemPod } from "../../model/system-pods";
import type { Topic } from "../../basics/topics";
import { readSystemFacts, reportedHealth } from "../health/measure";
import { type ProbePod, withProbePod } from "../health/probe-pod";
import { checkTraffic } from "../health/traffic";
import { explainedWait } from "../service/explained-wait";
import { tryBalancer } from "./balancer";
import { expectedOf, isAccepted, type NodeHost, podAdvice, type PodWait } from "./node-host";

/** Milliseconds for a new node's routes to appear. kube-router can take 30 s to reach the API. */
const ROUTES_TIMEOUT = 45_000;

const CHECK_NETWORK =
    "the CNI's pods and routes, and that the network passes pod traffic: on EC2, disable the source/destination check, and allow " +
    "BGP (TCP 179) and IP-in-IP or VXLAN between the nodes";

/**
 * The proof of a node (safety.md 36): waits until it passes all expected checks, and warns about others that fail. After a restart the
 * first statuses may be the previous kubelet's, so they are checked again after the probe pod and `confirm`.
 */
export async function waitForPods(
    host: NodeHost,
    node: NodeObject,
    wait: PodWait,
    confirm?: (hasStartedPod: boolean) => Promise<void>,
): Promise<void> {
    const first = await untilPodsReady(host, node, wait);
    const network = await proveNetwork(host, node, first.expected, wait);
    await confirm?.(network[CHECK.address]?.status === "ok");
    const last = await untilPodsReady(host, node, wait);
    host.progress.health = { ...last.health, ...network };
    for (const warning of new Set(warningsAfter(host, last, network)))
        host.log.warn(redactedLine(warning, host.inputs));
}

function untilPodsReady(host: NodeHost, node: NodeObject, wait: PodWait): Promise<NodePods> {
    return explainedWait(host, {
        ...wait,
        look: async () => {
            const found = await readPods(host, node, wait.deadline);
            return unmet(found.expected, found.health, wait) ?? { done: found };
        },
        pods: (deadline) => podEvidence(host, node, deadline),
        advice: () =>
            podAdvice(host, wait, `\`kubectl describe node ${node.name}\` and \`kubectl get pods,events -A\``),
    });
}

function proveNetwork(host: NodeHost, node: NodeObject, expected: NodeHealth, wait: PodWait): Promise<NodeHealth> {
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
        look: async () => {
            const health = await probe.poll();
            return unmet(expected, health, wait) ?? { done: health };
        },
        // The status of a pod without a sandbox shows no fault; the log does.
        pods: async () => ({ awaited: [{ name: probe.name, fault: undefined }], ready: [] }),
        advice: () => podAdvice(host, wait, "the node's CNI pod and `kubectl -n kube-system get events`"),
    });
}

/** Without a baseline, a NetworkPolicy may be why no traffic arrives, so traffic between nodes is awaited only briefly. */
function untilTrafficFlows(host: NodeHost, probe: ProbePod, expected: NodeHealth, wait: PodWait): Promise<NodeHealth> {
    const { baseline } = host.progress;
    const patience = wait.deadline.within(baseline === undefined ? ROUTES_TIMEOUT : 0);
    return waitFor({
        ...wait,
        host: host.target.address,
        interval: 500,
        advice: podAdvice(host, wait, `the host's firewall, ${CHECK_NETWORK}`),
        look: async () => {
            // The pod's address changes if its sandbox is restarted.
            const pod = probe.address === undefined ? {} : await untilPodStarts(host, probe, expected, wait);
            const health = { ...pod, ...(await checkTraffic(host, probe.address, baseline)) };
            const isolation = patience.expired ? undefined : describeIsolation(health);
            return unmet(expected, health, wait) ?? (isolation === undefined ? { done: health } : { seen: isolation });
        },
    });
}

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
    const skipped = network[CHECK.address]?.what;
    const isolation = describeIsolation(network);
    return [
        ...describeFailing(pods, cluster.kube.now()),
        ...reasonsIn(failingIn(regressions(allPassed(withoutFault), health))),
        isAccepted(host) &&
            `${ACCEPT_DEGRADED} names ${nodeName}, so its pods and its network were not required to work`,
        progress.baseline?.[CHECK.address]?.status === "failing" &&
            "pods could not start before the change, so that was not checked afterwards",
        skipped !== undefined && `could not check that Node ${nodeName} can start pods: ${skipped}`,
        isolation !== undefined &&
            `its pods appear to be cut off from the other nodes: ${isolation}. Check ${CHECK_NETWORK}`,
    ].filter((warning) => warning !== false);
}

export async function podEvidence(host: NodeHost, node: NodeObject, deadline: Deadline): Promise<PodEvidence> {
    const { pods, expected, health } = await readPods(host, node, deadline);
    const balancer = { name: `${BALANCER}-${node.name}`, fault: undefined };
    return {
        awaited: Object.keys(regressions(expected, health)).flatMap(
            (check) => podOf(check, pods) ?? (check === POD_CHECK + BALANCER ? balancer : []),
        ),
        ready: pods.filter(({ ready }) => ready).map(({ name }) => name),
    };
}

function podOf(check: string, pods: readonly SystemPod[]): SystemPod | undefined {
    return pods.find(({ component = "", deleting }) => POD_CHECK + component === check && !deleting);
}

interface NodePods extends SystemFacts {
    readonly health: NodeHealth;
    readonly expected: NodeHealth;
}

async function readPods(host: NodeHost, node: NodeObject, deadline: Deadline): Promise<NodePods> {
    const facts = await readSystemFacts(host.cluster, node);
    const { pods, daemonSets } = facts;
    const known = [...pods.map(({ component }) => component), ...daemonSets.map(({ name }) => name)];
    const reported = reportedHealth({ ...facts, announced: await announcedComponents(host, known, deadline) });
    const mayLag = reported[POD_CHECK + BALANCER]?.status === "failing" && !hasFailed(pods, BALANCER);
    const isServing = mayLag && (await tryBalancer(host, deadline)) === "serves";
    const health = { ...reported, ...(isServing && { [POD_CHECK + BALANCER]: PASSED }) };
    return { ...facts, health, expected: expectedOf(host, daemonSets) };
}

/**
 * Of the components that the API does not show, those that k0s's files on the hosts announce. A worker's Node proves its balancer,
 * whereas a controller's kubelet bypasses it. The DaemonSets can be missing only while the cluster has no other Node.
 */
async function announcedComponents(
    { kind, target, cluster, clusterFacts, nodeName }: NodeHost,
    known: readonly (string | undefined)[],
    deadline: Deadline,
): Promise<string[]> {
    const isFirst = clusterFacts.nodes.every(({ name }) => name === nodeName);
    const manifests = Object.entries(isFirst ? REQUIRED_DAEMON_SETS : {}).map(([component, path]) => ({
        component,
        host: cluster.helper,
        path: `${cluster.helperFacts.dataDir}/${path}`,
    }));
    const balancer = kind === "controller" ? [{ component: BALANCER, host: target, path: BALANCER_KUBECONFIG }] : [];
    const checks = [...balancer, ...manifests]
        .filter(({ component }) => !known.includes(component))
        .map(async ({ component, host, path }) => ((await host.exists(path, deadline)) ? [component] : []));
    return (await Promise.all(checks)).flat();
}
