/**
 * Tests whether a Node can start a pod on the pod network. The k0s system pods on the Node do not show this, because
 * they use the host network.
 */
import { randomBytes } from "node:crypto";
import { responseOf } from "../../adapters/kube/errors";
import { throttled } from "../../basics/deadline";
import { bestEffort } from "../../basics/best-effort";
import { API_UNAVAILABLE, isFailure } from "../../basics/errors";
import type { ClusterConnection } from "../../cluster/controller";
import { describeFault } from "../../decide/health/system-pods";
import type { NodeObject } from "../../model/cluster";
import { markAllPassed, HEALTH_CHECK, type NodeHealth, toCheckOutcome } from "../../model/checks/health";
import { type PodFault, PROBE_POD_NAME } from "../../model/checks/system-pods";
import { DEFAULT_WORKER_PROFILE } from "../../model/settings/worker-config";

/** Milliseconds for which transient failures to create the pod are retried. */
const CREATION_TIMEOUT = 30_000;
/** Milliseconds between two attempts. By itself, the kubelet retries a sandbox only after 10 to 15 s. */
const RETRY_BACKOFF = { interval: 2000, maxInterval: 15_000 };
const ATTEMPT_ANNOTATION = "pulumi-mke/attempt";

/**
 * Calls `action` with a probe pod, a temporary pause pod on the Node. Afterwards deletes all probe pods there,
 * including leftovers of interrupted runs.
 */
export async function withProbePod<T>(
    cluster: ClusterConnection,
    node: NodeObject,
    action: (probe: ProbePod) => Promise<T>,
): Promise<T> {
    const probe = new ProbePod(cluster, node);
    try {
        return await action(probe);
    } finally {
        // Without an image, `poll` has not created a pod.
        if (probe.image !== undefined) await bestEffort(deleteProbePods(cluster, node.name));
    }
}

/**
 * Uses no grace period, so that the Pod objects disappear even if the kubelet is down. The kubelet removes the sandbox
 * by itself.
 */
export async function deleteProbePods({ kube: { system } }: ClusterConnection, nodeName: string): Promise<void> {
    const probes = (await system.podsOn(nodeName)).filter(({ component }) => component === PROBE_POD_NAME);
    for (const { name } of probes) await system.deletePod(name, 0);
}

export class ProbePod {
    readonly name = `${PROBE_POD_NAME}-${randomBytes(4).toString("hex")}`;
    address: string | undefined;
    image: string | undefined;
    /** True if the pod has no IP address yet and has not failed. */
    private isStarting = false;
    private attempt = 1;
    private readonly startedAt = performance.now();
    /** The check results for the kubelet's latest rejection of the pod. Kept while the pod is recreated. */
    private rejection: NodeHealth | undefined;

    /**
     * Makes the kubelet try again: deletes a failed pod, for `poll` to recreate, or annotates a starting pod, which
     * triggers an immediate sync.
     */
    private readonly retry = throttled(RETRY_BACKOFF, async () => {
        const { system } = this.cluster.kube;
        this.attempt += 1;
        const annotations = { [ATTEMPT_ANNOTATION]: String(this.attempt) };
        await bestEffort(this.isStarting ? system.annotatePod(this.name, annotations) : system.deletePod(this.name, 0));
    });

    constructor(
        private readonly cluster: ClusterConnection,
        private readonly node: NodeObject,
    ) {}

    /**
     * Creates the pod if necessary, and returns the results of two health checks:
     * - `admission`: the kubelet has accepted the pod.
     * - `address`: the pod has an IP address.
     *
     * The status "pending" means that a check cannot run yet. An empty result means that the Node cannot be tested,
     * because the Node is full or the pause image is unknown.
     */
    async poll(): Promise<NodeHealth> {
        const { kube, helperControllerFacts } = this.cluster;
        const { name: nodeName, kubeletVersion = helperControllerFacts.k0sVersion } = this.node;
        // Use the pause image that k0s configures for every kubelet that it manages.
        this.image ??= (await kube.mke.workerConfig(DEFAULT_WORKER_PROFILE, kubeletVersion))?.pauseImage;
        if (this.image === undefined) return {};
        const pod = (await kube.system.podsOn(nodeName)).find(({ name }) => name === this.name);
        this.isStarting = false;
        this.address = pod?.hasFailed === true ? undefined : pod?.address;
        if (this.address !== undefined) return markAllPassed([HEALTH_CHECK.admission, HEALTH_CHECK.address]);
        if (pod === undefined) {
            const refusal = await this.create(this.image);
            if (refusal !== undefined) return { [HEALTH_CHECK.address]: { status: "pending", what: refusal } };
        } else if (pod.hasFailed === true && pod.fault?.reason.startsWith("Deadline") === false) {
            // A pod that merely exceeded its `activeDeadlineSeconds` does not count as rejected.
            this.rejection = rejectionToHealth(pod.fault);
        }
        this.isStarting = pod?.hasFailed !== true;
        if (pod !== undefined) await this.retry();
        if (this.rejection !== undefined) return this.rejection;
        return { [HEALTH_CHECK.address]: toCheckOutcome(false, `a new pod gets no address on Node ${nodeName}`) };
    }

    /**
     * Creates the pod. Returns undefined on success, and after a transient error that the next `poll` should retry.
     * Otherwise returns why the API server refused the pod. A refusal does not count against the Node, because the
     * cause lies elsewhere, for example in a policy, a quota or a broken webhook.
     */
    private async create(image: string): Promise<string | undefined> {
        try {
            await this.cluster.kube.system.createProbePod(this.name, this.node.name, image);
            return undefined;
        } catch (error) {
            const reason = responseOf(error)?.reason;
            if (reason === undefined) throw error;
            const shouldRetry =
                isTransientRefusal(error, reason) && performance.now() - this.startedAt < CREATION_TIMEOUT;
            return shouldRetry ? undefined : `the API server refused the pod: ${reason}`;
        }
    }
}

function isTransientRefusal(error: unknown, reason: string): boolean {
    if (isFailure(error, API_UNAVAILABLE)) return !/webhook/.test(reason);
    // The controller manager of a new cluster creates the ServiceAccount within seconds.
    return /service ?account.*not found/.test(reason);
}

/**
 * Converts the kubelet's rejection into check results. `OutOfpods` is ignored, because a full Node is not unhealthy.
 */
function rejectionToHealth(fault: PodFault): NodeHealth {
    if (fault.reason === "OutOfpods") return {};
    const what = `the kubelet rejected ${describeFault(fault)}`;
    return {
        [HEALTH_CHECK.admission]: { status: "failing", what },
        [HEALTH_CHECK.address]: { status: "pending", what },
    };
}
