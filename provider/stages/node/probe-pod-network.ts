/** Proves that a Node can give a new pod an address. k0s's own pods cannot show this, because they use the host's network. */
import { randomBytes } from "node:crypto";
import { KubeError } from "../../adapters/kube/errors";
import { type Look, throttled, waitFor } from "../../basics/deadline";
import { CommandError, reasonOf, TimeoutError } from "../../basics/errors";
import { optional } from "../../basics/optional";
import { describeFault } from "../../decide/state/system-pods";
import type { NodeObject } from "../../model/cluster";
import { PROBE, type SystemPod } from "../../model/system-pods";
import { DEFAULT_PROFILE } from "../../model/worker-config";
import { explainedWait } from "../service/explained-wait";
import { type NodeHost, podAdvice, type PodWait } from "./node-host";

/** Milliseconds for which the API server may fail to create the pod. */
const CREATION_TIMEOUT = 30_000;
/** Milliseconds. The kubelet retries a sandbox after 10 to 15 s. */
const BRIEF_TIMEOUT = 20_000;
/** Milliseconds between two requests to retry it sooner. */
const RETRY_PAUSES = { interval: 2000, maxInterval: 15_000 };
const ATTEMPT_ANNOTATION = "pulumi-mke/attempt";

/** `skipped`: why the pod could not be tried. That is no evidence against the Node. */
export interface ProbeResult {
    readonly skipped?: string;
    readonly hasAddress?: true;
}

/** Runs a pod on the Node until it has an address, and fails if it gets none. Also deletes the pods of interrupted probes. */
export async function probePodNetwork(host: NodeHost, node: NodeObject, wait: PodWait): Promise<ProbeResult> {
    const { kube, helperFacts } = host.cluster;
    const config = await retrying(host, wait, () =>
        kube.mke.workerConfig(DEFAULT_PROFILE, node.kubeletVersion ?? helperFacts.k0sVersion),
    );
    // k0s publishes the image to every kubelet that it manages.
    if (config?.pauseImage === undefined) return {};
    const { pauseImage } = config;
    const name = `${PROBE}-${randomBytes(4).toString("hex")}`;
    const find = async (): Promise<SystemPod | undefined> =>
        (await kube.system.podsOn(node.name)).find((pod) => pod.name === name);
    const retrySandbox = sandboxRetries(host, name);
    const look = async (): Promise<Look<ProbeResult>> => {
        const pod = await find();
        if (pod?.address !== undefined) return { done: { hasAddress: true } };
        if (pod?.hasFailed === true && pod.fault !== undefined && !pod.fault.reason.startsWith("Deadline"))
            return { done: { skipped: `the kubelet rejected ${describeFault(pod.fault)}` } };
        const refusal = pod
            ? undefined
            : await create(host, wait, () => kube.system.createProbe(name, node.name, pauseImage));
        if (refusal !== undefined) return { done: { skipped: refusal } };
        if (pod !== undefined) await retrySandbox();
        return { seen: `a new pod gets no address on Node ${node.name}`, topic: "system-pods" };
    };
    try {
        return await explainedWait(host, {
            ...wait,
            look,
            // The status of a pod without a sandbox shows no fault; the log does.
            pods: async () => ({ awaited: [{ name, fault: undefined }], ready: [] }),
            advice: () => podAdvice(wait, "the node's CNI pod and `kubectl -n kube-system get events`"),
        });
    } finally {
        await optional(deleteProbes(host));
    }
}

/** The kubelet syncs a pod as soon as it changes. That matters while a CNI pod is Ready but has not configured the node yet. */
function sandboxRetries({ cluster: { kube } }: NodeHost, name: string): () => Promise<void> {
    let attempt = 1;
    return throttled(RETRY_PAUSES, async () => {
        attempt += 1;
        await optional(kube.system.annotatePod(name, { [ATTEMPT_ANNOTATION]: String(attempt) }));
    });
}

/** For a Node that is not required to pass: returns why it did not. */
export async function probeBriefly(host: NodeHost, node: NodeObject, wait: PodWait): Promise<string | undefined> {
    try {
        await probePodNetwork(host, node, { ...wait, deadline: wait.deadline.within(BRIEF_TIMEOUT) });
        return undefined;
    } catch (error) {
        if (error instanceof TimeoutError || error instanceof CommandError) return reasonOf(error);
        throw error;
    }
}

/** Returns why the pod was not created. Policies, quotas and broken webhooks all end here, and none of them is the Node's fault. */
async function create(host: NodeHost, wait: PodWait, request: () => Promise<void>): Promise<string | undefined> {
    const look = async (): Promise<Look<string | undefined>> => {
        try {
            await request();
            return { done: undefined };
        } catch (error) {
            if (!(error instanceof KubeError)) throw error;
            // The controller manager of a new cluster creates the ServiceAccount within seconds.
            const mayPass = error.retryable
                ? !/webhook/.test(error.reason)
                : /service ?account.*not found/.test(error.reason);
            return mayPass ? { seen: error.reason } : { done: `the API server refused the pod: ${error.reason}` };
        }
    };
    try {
        const deadline = wait.deadline.within(CREATION_TIMEOUT);
        return await waitFor({ stage: wait.stage, host: host.target.address, deadline, look });
    } catch (error) {
        if (error instanceof TimeoutError) return `the pod could not be created: ${reasonOf(error)}`;
        throw error;
    }
}

function retrying<T>({ target }: NodeHost, { stage, deadline }: PodWait, call: () => Promise<T>): Promise<T> {
    return waitFor({ stage, host: target.address, deadline, look: async () => ({ done: await call() }) });
}

/** Without a grace period, so that the objects go even if the kubelet is down. The kubelet removes the sandbox by itself. */
async function deleteProbes({ cluster: { kube }, nodeName }: NodeHost): Promise<void> {
    const probes = (await kube.system.podsOn(nodeName)).filter(({ component }) => component === PROBE);
    for (const { name } of probes) await kube.system.deletePod(name, 0);
}
