import type { Deadline, Look } from "../../basics/deadline";
import { optional } from "../../basics/optional";
import type { PodEvidence } from "../../decide/host/wait-cause";
import {
    describeFailing,
    failingComponents,
    type UnreadyComponent,
    unreadyComponents,
} from "../../decide/state/system-pods";
import type { NodeObject } from "../../model/cluster";
import { redactedLine } from "../../model/secrets";
import { BALANCER, REQUIRED_DAEMON_SETS, type SystemPod } from "../../model/system-pods";
import { type HostOperation, runsWorkloads } from "../operation";
import { explainedWait } from "../service/explained-wait";

/** Exists while k0s runs a balancer on the host. */
const BALANCER_KUBECONFIG = "/run/k0s/nllb/kubeconfig.yaml";

/** Call before k0s is started or restarted on an existing node: pods that already fail then only cause a warning afterwards. */
export async function noteFailingPods(operation: HostOperation): Promise<void> {
    const { cluster, clusterFacts, nodeName, progress } = operation;
    if (!runsWorkloads(operation) || progress.failingBefore !== undefined) return;
    const { kube } = cluster;
    const [pods = [], daemonSets = []] = await Promise.all([
        optional(kube.system.podsOn(nodeName)),
        clusterFacts.upgrade && optional(kube.system.daemonSets()),
    ]);
    const upgrading = daemonSets.filter(({ rollingOut }) => rollingOut).map(({ name }) => name);
    progress.failingBefore = pods.length === 0 ? [] : failingComponents(pods, upgrading, kube.now());
}

/**
 * Waits until the balancer, kube-proxy and CNI pods that k0s runs on the Node are Ready, and warns about other failing system pods.
 * After a restart, `waitForKubelet` must come first: until then the pods' statuses are those of the previous kubelet.
 */
export async function waitForPods(
    operation: HostOperation,
    node: NodeObject,
    { stage, deadline }: { readonly stage: string; readonly deadline: Deadline },
): Promise<void> {
    const look = async (): Promise<Look<NodePods>> => {
        const found = await readPods(operation, node, deadline);
        return found.awaited.length === 0
            ? { done: found }
            : { seen: found.awaited.map(({ what }) => what).join(", "), topic: "system-pods" };
    };
    const { pods, excused } = await explainedWait(operation, {
        stage,
        deadline,
        look,
        pods: () => podEvidence(operation, node, deadline),
        advice: () =>
            `Check \`kubectl -n kube-system get pods,events\`, then run \`pulumi up\` again. To continue without these pods, set \`waitFor: "registered"\`.`,
    });
    // With `waitFor: "registered"`, pods that are absent or starting are expected.
    const skipped = operation.inputs.waitFor === "registered" ? [] : excused.filter(({ fault }) => fault === undefined);
    const warnings = new Set([
        ...describeFailing(pods, operation.cluster.kube.now()),
        ...skipped.map(({ what }) => what),
    ]);
    for (const warning of warnings) operation.log.line(`warning: ${redactedLine(warning, operation.inputs)}`, "quiet");
}

export async function podEvidence(
    operation: HostOperation,
    node: NodeObject,
    deadline: Deadline,
): Promise<PodEvidence> {
    const { pods, awaited } = await readPods(operation, node, deadline);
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

async function readPods(operation: HostOperation, node: NodeObject, deadline: Deadline): Promise<NodePods> {
    const { kube } = operation.cluster;
    const [pods, daemonSets] = await Promise.all([kube.system.podsOn(node.name), kube.system.daemonSets()]);
    const known = [...pods.map(({ component }) => component), ...daemonSets.map(({ name }) => name)];
    const announced = await announcedComponents(operation, known, deadline);
    const unready = unreadyComponents({ node, pods, daemonSets, announced, now: kube.now() });
    const isAwaited = ({ component }: UnreadyComponent): boolean =>
        waitsForPods(operation) && operation.progress.failingBefore?.includes(component) !== true;
    return { pods, awaited: unready.filter(isAwaited), excused: unready.filter((one) => !isAwaited(one)) };
}

/** The replacement of a dead node is urgent, and the pods may depend on the node that died. */
function waitsForPods({ inputs, isRepair }: HostOperation): boolean {
    return inputs.waitFor !== "registered" && isRepair !== true;
}

/**
 * Of the components that the API does not show, those that k0s's files on the hosts announce. A worker's Node proves its balancer,
 * whereas a controller's kubelet bypasses it. The DaemonSets can be missing only while the cluster has no other Node.
 */
async function announcedComponents(
    { kind, target, cluster, clusterFacts, nodeName }: HostOperation,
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
