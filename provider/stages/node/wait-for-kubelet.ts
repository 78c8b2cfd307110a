import { PORTS } from "../../adapters/k0s/paths";
import type { Deadline, PollResult } from "../../basics/deadline";
import { optional } from "../../basics/optional";
import { NODE_LEASES } from "../../cluster/cluster-view";
import { hasRenewed, hasSettled } from "../../decide/state/kubelet-start";
import { CHECK } from "../../model/health";
import type { KubeletStart, Listener } from "../../model/kubelet-start";
import { nodeNamed } from "../../model/named";
import { BALANCER } from "../../model/system-pods";
import { type HostOperation, runsWorkloads } from "../operation";
import { explainedWait } from "../service/explained-wait";
import { failIfCrashLooping } from "../service/service-stays";
import { nothingToDo, stage } from "../stage";
import { tryBalancer } from "./balancer";
import { expectedOf, type PodWait } from "./node-host";

const STAGE = "waiting for kubelet";
const MAX_RESTARTS = 3;

/**
 * Records the Node's Lease and the host's listening ports before the new kubelet runs, for `waitForKubelet` to compare
 * with. Call right after starting k0s: a worker's kubelet renews its Lease seconds before k0s responds.
 */
export async function beginKubeletStart(operation: HostOperation, deadline: Deadline): Promise<void> {
    if (!runsWorkloads(operation)) return;
    // With one or two controllers, etcd has no quorum, and so there is no API, until this controller is back.
    const hasApi = operation.kind === "worker" || operation.clusterFacts.members.length > 2;
    const before = hasApi ? await readWhileDown(operation, deadline) : undefined;
    operation.progress.kubeletStart = { before, sightings: [] };
}

/**
 * Waits until the new kubelet renews its Lease, which it does whether or not its Node is Ready. Ready alone proves
 * nothing: the condition outlives the old kubelet by 40 s (observed.md 5). Must run after k0s responds, when the old
 * kubelet is gone. If the health checks will start a test pod, one renewal suffices here, and `confirmKubelet`
 * completes the check.
 */
export const waitForKubelet = stage(
    STAGE,
    ({ timeouts }) => timeouts.ready,
    async (operation: HostOperation, deadline: Deadline) => {
        if (!runsWorkloads(operation)) return nothingToDo("a plain controller has no kubelet");
        const { progress } = operation;
        const before = progress.kubeletStart?.before ?? (await readWhileDown(operation, deadline));
        progress.kubeletStart = { before, sightings: [] };
        const probeFollows = expectedOf(operation)[CHECK.address]?.status === "ok";
        await watchKubelet(operation, { stage: STAGE, deadline }, (start) => probeFollows && hasRenewed(start));
        return "its Lease was renewed";
    },
);

/** Whether the statuses of the Node and its pods may still be the old kubelet's. */
export function mayBeStale({ progress: { kubeletStart } }: HostOperation): boolean {
    return kubeletStart !== undefined && !hasSettled(kubeletStart);
}

/**
 * Confirms that the new kubelet works. It suffices that it has started a test pod and that the node-local load
 * balancer, if any, responds. Otherwise this waits for another Lease renewal.
 */
export function confirmKubelet(operation: HostOperation, wait: PodWait, hasStartedPod: boolean): Promise<void> {
    let isBalancerUnproven = false;
    const isProven = async (): Promise<boolean> => {
        if (!hasStartedPod) return false;
        isBalancerUnproven = (await tryBalancer(operation, wait.deadline)) === "unproven";
        return !isBalancerUnproven;
    };
    const alsoCheck = (): string =>
        isBalancerUnproven ? ` and, if there is one, the pod kube-system/${BALANCER}-${operation.nodeName}` : "";
    return watchKubelet(operation, wait, isProven, alsoCheck);
}

/**
 * Polls the kubelet's port and Lease until it has had time to post Node and pod statuses, or until `suffices` returns
 * true.
 */
async function watchKubelet(
    operation: HostOperation,
    wait: PodWait,
    suffices: (start: KubeletStart) => boolean | Promise<boolean>,
    alsoCheck = (): string => "",
): Promise<void> {
    const { target, cluster, nodeName, progress, kind } = operation;
    const { stage: title, deadline } = wait;
    const poll = async (): Promise<PollResult<true>> => {
        const node = await cluster.kube.node(nodeName);
        const port = node?.kubeletPort ?? PORTS.kubelet;
        const listens = hasPort(await target.listeners(deadline), port);
        const renewTime = (await cluster.kube.lease(NODE_LEASES, nodeName))?.renewTime;
        const { before, sightings = [] } = progress.kubeletStart ?? {};
        const start = { before, sightings: [...sightings, { listens, renewTime }] };
        progress.kubeletStart = start;
        if (hasSettled(start) || (await suffices(start))) return { done: true };
        if (!listens || node === undefined)
            await failIfCrashLooping(operation, { stage: title, restarts: MAX_RESTARTS }, deadline);
        if (!listens) return { seen: `nothing listens on port ${port}` };
        if (node === undefined) return { seen: `Node ${nodeName} is not registered` };
        return { seen: `the kubelet is running, but is not renewing the Lease of Node ${nodeName}` };
    };
    const advice = (): string =>
        `Check the journal of k0s${kind}${alsoCheck()}, fix the cause, then run \`pulumi up\` again.`;
    await explainedWait<true>(operation, { ...wait, poll, advice });
}

/**
 * Reads the host's listening ports and the Lease's renewal time while no kubelet runs. Returns undefined if a kubelet,
 * possibly the old one, is running, or if the host or the API does not respond.
 */
async function readWhileDown(operation: HostOperation, deadline: Deadline): Promise<KubeletStart["before"]> {
    const { target, cluster, clusterFacts, nodeName } = operation;
    const port = nodeNamed(clusterFacts.nodes, nodeName)?.kubeletPort ?? PORTS.kubelet;
    const read = async (): Promise<KubeletStart["before"]> => {
        const listeners = await target.listeners(deadline);
        if (hasPort(listeners, port)) return undefined;
        return { listeners, renewTime: (await cluster.kube.lease(NODE_LEASES, nodeName))?.renewTime };
    };
    return optional(read());
}

function hasPort(listeners: readonly Listener[], port: number): boolean {
    return listeners.some((listener) => listener.port === port);
}
