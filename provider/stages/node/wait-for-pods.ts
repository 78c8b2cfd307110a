import { BALANCER_KUBECONFIG } from "../../adapters/k0s/balancer";
import type { Deadline, Look } from "../../basics/deadline";
import type { PodEvidence } from "../../decide/host/wait-cause";
import { describeFailing, hasFailed, type UnreadyComponent, unreadyComponents } from "../../decide/state/system-pods";
import type { NodeObject } from "../../model/cluster";
import { redactedLine } from "../../model/secrets";
import { BALANCER, PROBE, REQUIRED_DAEMON_SETS, type SystemPod } from "../../model/system-pods";
import { explainedWait } from "../service/explained-wait";
import { tryBalancer } from "./balancer";
import { type NodeHost, podAdvice, type PodWait, waitsForPods } from "./node-host";
import { probeBriefly, probePodNetwork } from "./probe-pod-network";

/**
 * Waits until the balancer, kube-proxy and CNI pods that k0s runs on the Node are Ready, and until a new pod has got an address there.
 * Warns about other failing system pods. After a restart the first statuses may be the previous kubelet's, so they are checked again after
 * the probe and `confirm`.
 */
export async function waitForPods(
    host: NodeHost,
    node: NodeObject,
    wait: PodWait,
    confirm?: (hasStartedPod: boolean) => Promise<void>,
): Promise<void> {
    let found = await untilComponentsReady(host, node, wait);
    // A new pod may depend on the component that is excused.
    if (waitsForPods(host) && found.excused.length === 0) {
        const hasStartedPod = await requireAddress(host, node, wait);
        await confirm?.(hasStartedPod);
        found = await untilComponentsReady(host, node, wait);
    }
    const { pods, excused } = found;
    // With `waitFor: "registered"`, pods that are absent or starting are expected.
    const skipped = host.inputs.waitFor === "registered" ? [] : excused.filter(({ fault }) => fault === undefined);
    const warnings = new Set([...describeFailing(pods, host.cluster.kube.now()), ...skipped.map(({ what }) => what)]);
    for (const warning of warnings) warn(host, warning);
}

function untilComponentsReady(host: NodeHost, node: NodeObject, wait: PodWait): Promise<NodePods> {
    const look = async (): Promise<Look<NodePods>> => {
        const found = await readPods(host, node, wait.deadline);
        return found.awaited.length === 0
            ? { done: found }
            : { seen: found.awaited.map(({ what }) => what).join(", "), topic: "system-pods" };
    };
    return explainedWait(host, {
        ...wait,
        look,
        pods: (deadline) => podEvidence(host, node, deadline),
        advice: () => podAdvice(wait, "`kubectl -n kube-system get pods,events`"),
    });
}

/** Returns whether a pod got an address. It fails instead, unless the pod could not be tried or got none before the restart either. */
async function requireAddress(host: NodeHost, node: NodeObject, wait: PodWait): Promise<boolean> {
    if (host.progress.failingBefore?.includes(PROBE) === true) {
        const failure = await probeBriefly(host, node, wait);
        if (failure !== undefined) warn(host, `pods could not start before the restart, and still cannot: ${failure}`);
        return false;
    }
    const { skipped, hasAddress = false } = await probePodNetwork(host, node, wait);
    if (skipped !== undefined) warn(host, `could not check that Node ${node.name} can start pods: ${skipped}`);
    return hasAddress;
}

function warn({ log, inputs }: NodeHost, text: string): void {
    log.line(`warning: ${redactedLine(text, inputs)}`, "quiet");
}

export async function podEvidence(host: NodeHost, node: NodeObject, deadline: Deadline): Promise<PodEvidence> {
    const { pods, awaited } = await readPods(host, node, deadline);
    return {
        awaited: awaited.flatMap(({ component }) => {
            const pod = pods.find((one) => one.component === component && !one.deleting);
            return pod ?? (component === BALANCER ? { name: `${BALANCER}-${node.name}`, fault: undefined } : []);
        }),
        ready: pods.filter(({ ready }) => ready).map(({ name }) => name),
    };
}

interface NodePods {
    readonly pods: readonly SystemPod[];
    readonly awaited: readonly UnreadyComponent[];
    /** Not Ready, but no reason to wait or to fail. */
    readonly excused: readonly UnreadyComponent[];
}

async function readPods(host: NodeHost, node: NodeObject, deadline: Deadline): Promise<NodePods> {
    const { kube } = host.cluster;
    const [pods, daemonSets] = await Promise.all([kube.system.podsOn(node.name), kube.system.daemonSets()]);
    const known = [...pods.map(({ component }) => component), ...daemonSets.map(({ name }) => name)];
    const announced = await announcedComponents(host, known, deadline);
    const reported = unreadyComponents({ node, pods, daemonSets, announced, now: kube.now() });
    const mayLag = reported.some(({ component }) => component === BALANCER) && !hasFailed(pods, BALANCER);
    const isServing = mayLag && (await tryBalancer(host, deadline)) === "serves";
    const unready = reported.filter(({ component }) => !(isServing && component === BALANCER));
    const isAwaited = ({ component }: UnreadyComponent): boolean =>
        waitsForPods(host) && host.progress.failingBefore?.includes(component) !== true;
    return { pods, awaited: unready.filter(isAwaited), excused: unready.filter((one) => !isAwaited(one)) };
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
