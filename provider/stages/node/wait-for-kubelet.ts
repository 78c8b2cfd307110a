import type { Deadline, Look } from "../../basics/deadline";
import { optional } from "../../basics/optional";
import { NODE_LEASES } from "../../cluster/cluster-view";
import { hasRenewed, hasSettled } from "../../decide/state/kubelet-start";
import type { KubeletStart } from "../../model/kubelet-start";
import { nodeNamed } from "../../model/named";
import { type HostOperation, runsWorkloads } from "../operation";
import { explainedWait } from "../service/explained-wait";
import { requireServiceStays } from "../service/service-stays";
import { nothingToDo, stage } from "../stage";
import { tryBalancer } from "./balancer";
import { type PodWait, waitsForPods } from "./node-host";

const STAGE = "waiting for kubelet";
const KUBELET_PORT = 10250;
const RESTARTS_TO_GIVE_UP = 3;

/** Call right after k0s was started: a worker's new kubelet renews its Lease seconds before k0s responds. */
export async function beginKubeletStart(operation: HostOperation, deadline: Deadline): Promise<void> {
    if (!runsWorkloads(operation)) return;
    // One or two controllers have no API until this one is back.
    const hasApi = operation.kind === "worker" || operation.clusterFacts.members.length > 2;
    const before = hasApi ? await readWhileDown(operation, deadline) : undefined;
    operation.progress.kubeletStart = { before, sightings: [] };
}

/**
 * Waits until the kubelet that was just started renews its Lease, which it does whether or not its Node is Ready. Ready alone proves
 * nothing: the condition outlives the old kubelet by 40 s (observed.md 5). Must run after k0s responds, when the old kubelet is gone.
 * The first renewal suffices if a probe pod follows; `confirmKubelet` then completes the check.
 */
export const waitForKubelet = stage(
    STAGE,
    ({ timeouts }) => timeouts.ready,
    async (operation: HostOperation, deadline: Deadline) => {
        if (!runsWorkloads(operation)) return nothingToDo("a plain controller has no kubelet");
        const { progress } = operation;
        const before = progress.kubeletStart?.before ?? (await readWhileDown(operation, deadline));
        progress.kubeletStart = { before, sightings: [] };
        const probeFollows = waitsForPods(operation) && (progress.failingBefore ?? []).length === 0;
        await watchKubelet(operation, { stage: STAGE, deadline }, (start) => probeFollows && hasRenewed(start));
        return "its Lease was renewed";
    },
);

/** Whether the statuses of the Node and its pods may still be the old kubelet's. */
export function mayBeStale({ progress: { kubeletStart } }: HostOperation): boolean {
    return kubeletStart !== undefined && !hasSettled(kubeletStart);
}

/** A new pod with an address and a request through the new balancer prove the kubelet. Without them, its next renewal has to. */
export function confirmKubelet(operation: HostOperation, wait: PodWait, hasStartedPod: boolean): Promise<void> {
    const isProven = async (): Promise<boolean> =>
        hasStartedPod && (await tryBalancer(operation, wait.deadline)) !== "unproven";
    return watchKubelet(operation, wait, isProven);
}

/** Waits until the kubelet has settled, or until there is enough other evidence. */
async function watchKubelet(
    operation: HostOperation,
    wait: PodWait,
    suffices: (start: KubeletStart) => boolean | Promise<boolean>,
): Promise<void> {
    const { cluster, nodeName, progress, kind } = operation;
    const { stage: title, deadline } = wait;
    const look = async (): Promise<Look<true>> => {
        const node = await cluster.kube.node(nodeName);
        const port = node?.kubeletPort ?? KUBELET_PORT;
        const listens = await isListening(operation, port, deadline);
        const renewTime = (await cluster.kube.lease(NODE_LEASES, nodeName))?.renewTime;
        const { before, sightings = [] } = progress.kubeletStart ?? {};
        const start = { before, sightings: [...sightings, { listens, renewTime }] };
        progress.kubeletStart = start;
        if (hasSettled(start) || (await suffices(start))) return { done: true };
        if (!listens || node === undefined)
            await requireServiceStays(operation, { stage: title, restarts: RESTARTS_TO_GIVE_UP }, deadline);
        if (!listens) return { seen: `nothing listens on port ${port}` };
        if (node === undefined) return { seen: `Node ${nodeName} is not registered` };
        return { seen: `the kubelet is running, but is not renewing the Lease of Node ${nodeName}` };
    };
    const advice = (): string => `Check the journal of k0s${kind}, fix the cause, then run \`pulumi up\` again.`;
    await explainedWait<true>(operation, { ...wait, look, advice });
}

/** undefined if a kubelet is running, which may be the old one, or if the host or the API does not respond. */
async function readWhileDown(operation: HostOperation, deadline: Deadline): Promise<KubeletStart["before"]> {
    const { target, cluster, clusterFacts, nodeName } = operation;
    const port = nodeNamed(clusterFacts.nodes, nodeName)?.kubeletPort ?? KUBELET_PORT;
    const read = async (): Promise<KubeletStart["before"]> => {
        const listeners = await target.listeners(deadline);
        if (listeners.some((listener) => listener.port === port)) return undefined;
        return { listeners, renewTime: (await cluster.kube.lease(NODE_LEASES, nodeName))?.renewTime };
    };
    return optional(read());
}

/** The kubelet's `--address` may bind a single address. */
async function isListening({ target, peerAddress }: HostOperation, port: number, deadline: Deadline): Promise<boolean> {
    const results = ["127.0.0.1", peerAddress].map((address) => target.reach(address, port, deadline));
    return (await Promise.all(results)).includes("open");
}
