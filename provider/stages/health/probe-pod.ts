/**
 * Tests whether a Node can start a pod on the pod network. The k0s system pods on the Node do not show this, because
 * they use the host network.
 */
import { randomBytes } from "node:crypto";
import { KubeError } from "../../adapters/kube/errors";
import { throttled } from "../../basics/deadline";
import { optional } from "../../basics/optional";
import type { ClusterConnection } from "../../cluster/controller";
import { describeFault } from "../../decide/state/system-pods";
import type { NodeObject } from "../../model/cluster";
import { allPassed, CHECK, type NodeHealth, passedIf } from "../../model/health";
import { type PodFault, PROBE } from "../../model/system-pods";
import { DEFAULT_PROFILE } from "../../model/worker-config";

/** Milliseconds for which transient failures to create the pod are retried. */
const CREATION_TIMEOUT = 30_000;
/** Milliseconds between two attempts. By itself, the kubelet retries a sandbox only after 10 to 15 s. */
const RETRY_PAUSES = { interval: 2000, maxInterval: 15_000 };
const ATTEMPT_ANNOTATION = "pulumi-mke/attempt";

/**
 * Calls `use` with a probe pod, a temporary pause pod on the Node. Afterwards deletes all probe pods there, including
 * leftovers of interrupted runs.
 */
export async function withProbePod<T>(
    cluster: ClusterConnection,
    node: NodeObject,
    use: (probe: ProbePod) => Promise<T>,
): Promise<T> {
    const probe = new ProbePod(cluster, node);
    try {
        return await use(probe);
    } finally {
        await optional(probe.delete());
    }
}

export class ProbePod {
    readonly name = `${PROBE}-${randomBytes(4).toString("hex")}`;
    address: string | undefined;
    /** True while the pod exists and has neither an address nor a rejection. */
    private isStarting = false;
    private image: string | undefined;
    private attempt = 1;
    private readonly firstPoll = performance.now();
    private rejection: NodeHealth | undefined;

    /**
     * Makes the kubelet try again: deletes a failed pod, for `poll` to recreate, or annotates a starting pod, which
     * triggers an immediate sync.
     */
    private readonly retry = throttled(RETRY_PAUSES, async () => {
        const { system } = this.cluster.kube;
        this.attempt += 1;
        const annotations = { [ATTEMPT_ANNOTATION]: String(this.attempt) };
        await optional(this.isStarting ? system.annotatePod(this.name, annotations) : system.deletePod(this.name, 0));
    });

    constructor(
        private readonly cluster: ClusterConnection,
        private readonly node: NodeObject,
    ) {}

    /**
     * Creates the pod if necessary. Reports whether the kubelet has admitted it, and whether it has an IP address yet.
     */
    async poll(): Promise<NodeHealth> {
        const { kube, helperFacts } = this.cluster;
        const { name: nodeName, kubeletVersion = helperFacts.k0sVersion } = this.node;
        // Use the pause image that k0s configures for every kubelet that it manages.
        this.image ??= (await kube.mke.workerConfig(DEFAULT_PROFILE, kubeletVersion))?.pauseImage;
        if (this.image === undefined) return {};
        const pod = (await kube.system.podsOn(nodeName)).find(({ name }) => name === this.name);
        this.isStarting = false;
        this.address = pod?.hasFailed === true ? undefined : pod?.address;
        if (this.address !== undefined) return allPassed([CHECK.admission, CHECK.address]);
        if (pod === undefined) {
            const refusal = await this.create(this.image);
            if (refusal !== undefined) return { [CHECK.address]: { status: "pending", what: refusal } };
        } else if (pod.hasFailed === true && pod.fault?.reason.startsWith("Deadline") === false) {
            // A pod that merely exceeded its `activeDeadlineSeconds` does not count as rejected.
            this.rejection = rejected(pod.fault);
        }
        this.isStarting = pod?.hasFailed !== true;
        if (pod !== undefined) await this.retry();
        return this.rejection ?? { [CHECK.address]: passedIf(false, `a new pod gets no address on Node ${nodeName}`) };
    }

    /**
     * Deletes all probe pods on the Node. Uses no grace period, so that the Pod objects disappear even if the kubelet
     * is down. The kubelet removes the sandbox by itself.
     */
    async delete(): Promise<void> {
        if (this.image === undefined) return;
        const { system } = this.cluster.kube;
        const probes = (await system.podsOn(this.node.name)).filter(({ component }) => component === PROBE);
        for (const { name } of probes) await system.deletePod(name, 0);
    }

    /**
     * Creates the pod, or returns why the API server refused it. The cause, such as a policy, quota or broken webhook,
     * is not the Node's fault.
     */
    private async create(image: string): Promise<string | undefined> {
        try {
            await this.cluster.kube.system.createProbe(this.name, this.node.name, image);
            return undefined;
        } catch (error) {
            if (!(error instanceof KubeError)) throw error;
            // The controller manager of a new cluster creates the ServiceAccount within seconds.
            const isTransient = error.retryable
                ? !/webhook/.test(error.reason)
                : /service ?account.*not found/.test(error.reason);
            const isRetried = isTransient && performance.now() - this.firstPoll < CREATION_TIMEOUT;
            return isRetried ? undefined : `the API server refused the pod: ${error.reason}`;
        }
    }
}

/**
 * Converts the kubelet's rejection into check results. `OutOfpods` is ignored, because a full Node is not unhealthy.
 */
function rejected(fault: PodFault): NodeHealth {
    if (fault.reason === "OutOfpods") return {};
    const what = `the kubelet rejected ${describeFault(fault)}`;
    return { [CHECK.admission]: { status: "failing", what }, [CHECK.address]: { status: "pending", what } };
}
