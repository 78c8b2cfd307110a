/**
 * Verifies that the kubelet works after k0s has restarted. The Node's Ready condition cannot show this, because it
 * stays true for 40 s after the old kubelet has stopped (observed.md 5). This file watches the Node's Lease instead,
 * which a kubelet renews at startup and then every 10 s. The first renewal shows that the new kubelet has reached the
 * API. By the next renewal, the kubelet has also had time to update the statuses of its Node and pods.
 *
 * The functions run in this order, and share their observations in `operation.progress.kubeletStart`:
 * 1. `recordStateBeforeKubelet` reads the Lease before the new kubelet runs.
 * 2. `waitForKubelet` waits for the renewals. If the health checks will start a test pod (the "probe pod"), the first
 *    renewal is enough, because starting that pod is faster evidence that the kubelet works.
 * 3. `confirmKubelet` completes the verification in that case.
 */
import { PORTS } from "../../adapters/k0s/paths";
import type { Deadline, PollResult } from "../../basics/deadline";
import { bestEffort } from "../../basics/best-effort";
import { NODE_LEASE_NAMESPACE } from "../../cluster/heartbeats";
import { hasRenewedLease, hasHadTimeToPostStatus } from "../../decide/health/kubelet-start";
import { HEALTH_CHECK } from "../../model/checks/health";
import type { KubeletStartEvidence, Listener } from "../../model/checks/kubelet-start";
import { findNodeByName } from "../../model/membership/node-lookup";
import { BALANCER_POD_NAME } from "../../model/checks/system-pods";
import { type HostOperation, runsWorkloads } from "../operation";
import { waitWithDiagnosis } from "../service/wait-with-diagnosis";
import { failIfCrashLooping } from "../service/crash-loop";
import { nothingToDo, stage } from "../stage";
import { probeLocalBalancer } from "./balancer";
import { requiredHealthOf, type PodWaitOptions } from "./node-host";

const STAGE = "waiting for kubelet";
const MAX_RESTARTS = 3;

/**
 * Records the Node's Lease and the host's listening ports before the new kubelet runs, for `waitForKubelet` to compare
 * with. Call right after starting k0s. Waiting until k0s responds would be too late, because a worker's kubelet renews
 * its Lease seconds before that.
 */
export async function recordStateBeforeKubelet(operation: HostOperation, deadline: Deadline): Promise<void> {
    if (!runsWorkloads(operation)) return;
    // With one or two controllers, etcd has no quorum, and so there is no API, until this controller is back.
    const hasApi = operation.kind === "worker" || operation.clusterFacts.members.length > 2;
    const whileStopped = hasApi ? await snapshotIfKubeletDown(operation, deadline) : undefined;
    operation.progress.kubeletStart = { whileStopped, observations: [] };
}

/**
 * Waits until the new kubelet renews its Lease, which a kubelet does even if its Node is NotReady. Call only after k0s
 * responds, because the old kubelet may still be running until then.
 */
export const waitForKubelet = stage(
    STAGE,
    ({ timeouts }) => timeouts.ready,
    async (operation: HostOperation, deadline: Deadline) => {
        if (!runsWorkloads(operation)) return nothingToDo("a plain controller has no kubelet");
        const { progress } = operation;
        const whileStopped = progress.kubeletStart?.whileStopped ?? (await snapshotIfKubeletDown(operation, deadline));
        progress.kubeletStart = { whileStopped, observations: [] };
        // The `address` health check tests that a probe pod gets an IP address. "ok" means that the check must pass.
        const willStartProbePod = requiredHealthOf(operation)[HEALTH_CHECK.address]?.status === "ok";
        await watchKubelet(
            operation,
            { stage: STAGE, deadline },
            (evidence) => willStartProbePod && hasRenewedLease(evidence),
        );
        return "its Lease was renewed";
    },
);

/** Whether the statuses of the Node and its pods may still be the old kubelet's. */
export function mayHaveStaleStatuses({ progress: { kubeletStart } }: HostOperation): boolean {
    return kubeletStart !== undefined && !hasHadTimeToPostStatus(kubeletStart);
}

/**
 * Returns as soon as the new kubelet has started the probe pod (`hasStartedPod`) and k0s's node-local load balancer, if
 * any, responds. Without that evidence, waits for the Lease renewal that `waitForKubelet` skipped.
 */
export function confirmKubelet(operation: HostOperation, wait: PodWaitOptions, hasStartedPod: boolean): Promise<void> {
    let isBalancerUnverified = false;
    const isKubeletVerified = async (): Promise<boolean> => {
        if (!hasStartedPod) return false;
        // "unproven" means that the test of the load balancer was inconclusive.
        isBalancerUnverified = (await probeLocalBalancer(operation, wait.deadline)) === "unproven";
        return !isBalancerUnverified;
    };
    const extraAdvice = (): string =>
        isBalancerUnverified
            ? ` and, if there is one, the pod kube-system/${BALANCER_POD_NAME}-${operation.nodeName}`
            : "";
    return watchKubelet(operation, wait, isKubeletVerified, extraAdvice);
}

/**
 * Polls the kubelet's port and Lease until the kubelet has had time to post Node and pod statuses, or until
 * `canFinishEarly` returns true.
 */
async function watchKubelet(
    operation: HostOperation,
    wait: PodWaitOptions,
    canFinishEarly: (evidence: KubeletStartEvidence) => boolean | Promise<boolean>,
    extraAdvice = (): string => "",
): Promise<void> {
    const { target, cluster, nodeName, progress, kind } = operation;
    const { stage: stageName, deadline } = wait;
    const poll = async (): Promise<PollResult<true>> => {
        const node = await cluster.kube.node(nodeName);
        const port = node?.kubeletPort ?? PORTS.kubelet;
        const isListening = hasPort(await target.listeners(deadline), port);
        const renewTime = (await cluster.kube.lease(NODE_LEASE_NAMESPACE, nodeName))?.renewTime;
        const { whileStopped, observations = [] } = progress.kubeletStart ?? {};
        const evidence = { whileStopped, observations: [...observations, { isListening, renewTime }] };
        progress.kubeletStart = evidence;
        if (hasHadTimeToPostStatus(evidence) || (await canFinishEarly(evidence))) return { done: true };
        if (!isListening || node === undefined)
            await failIfCrashLooping(operation, { stage: stageName, restarts: MAX_RESTARTS }, deadline);
        if (!isListening) return { pendingReason: `nothing listens on port ${port}` };
        if (node === undefined) return { pendingReason: `Node ${nodeName} is not registered` };
        return { pendingReason: `the kubelet is running, but is not renewing the Lease of Node ${nodeName}` };
    };
    const advice = (): string =>
        `Check the journal of k0s${kind}${extraAdvice()}, fix the cause, then run \`pulumi up\` again.`;
    await waitWithDiagnosis<true>(operation, { ...wait, poll, advice });
}

/**
 * Reads the host's listening ports and the Lease's renewal time while no kubelet runs. Returns undefined if a kubelet,
 * possibly the old one, is running, or if the host or the API does not respond.
 */
async function snapshotIfKubeletDown(
    operation: HostOperation,
    deadline: Deadline,
): Promise<KubeletStartEvidence["whileStopped"]> {
    const { target, cluster, clusterFacts, nodeName } = operation;
    const port = findNodeByName(clusterFacts.nodes, nodeName)?.kubeletPort ?? PORTS.kubelet;
    const read = async (): Promise<KubeletStartEvidence["whileStopped"]> => {
        const listeners = await target.listeners(deadline);
        if (hasPort(listeners, port)) return undefined;
        return { listeners, renewTime: (await cluster.kube.lease(NODE_LEASE_NAMESPACE, nodeName))?.renewTime };
    };
    return bestEffort(read());
}

function hasPort(listeners: readonly Listener[], port: number): boolean {
    return listeners.some((listener) => listener.port === port);
}
