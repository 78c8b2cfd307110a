/**
 * Kubernetes API calls for the node health checks. A "system pod" is a pod in kube-system or a pod of any DaemonSet. A
 * "probe pod" is a pause pod that pulumi-mke creates to test whether a Node can give pods an IP address.
 */
import { omitUndefined } from "../../basics/omit-undefined";
import {
    BALANCER_POD_NAME,
    type DaemonSet,
    type HostNetworkPod,
    type PodFault,
    PROBE_POD_NAME,
    type SystemPod,
    type ClusterDns,
    type SystemRollout,
} from "../../model/checks/system-pods";
import { PULL_LABEL } from "../../model/drains/pod-start";
import { labelRequirements, parseSelectorRequirements } from "./budgets";
import { CONFLICT } from "./errors";
import { STACK_LABEL, listSystemRollouts, readClusterDns } from "./k0s-components";
import { type KubeRequester, ignoringStatuses } from "./requester";
import { JsonReader } from "./json-reader";
import type { Annotations, KubeSystem } from "./index";
import { findCondition, parsePod, parseToleration } from "./parse";
import { COMPONENT_LABEL, buildProbePod } from "./probe-pod";
import type { ObjectId, StackObject } from "../../model/machine/manifest-files";
import { findObjects, listStackObjects } from "./stack-objects";

const NAMESPACE = "kube-system";
const SYSTEM_PODS_PATH = "/api/v1/namespaces/kube-system/pods";
const DAEMON_SETS_PATH = "/apis/apps/v1/daemonsets";
const STARTING_REASONS = ["ContainerCreating", "PodInitializing"];

export class SystemClient implements KubeSystem {
    constructor(private readonly requester: KubeRequester) {}

    async podsOn(nodeName: string): Promise<readonly SystemPod[]> {
        const pods = await this.requester.listRaw("/api/v1/pods", parseSystemPod, {
            fieldSelector: `spec.nodeName=${nodeName}`,
        });
        return pods.filter((pod) => pod !== undefined);
    }

    async hostNetworkPodsOn(nodeName: string): Promise<readonly HostNetworkPod[]> {
        const query = { fieldSelector: `spec.nodeName=${nodeName}` };
        const pods = await this.requester.listRaw("/api/v1/pods", parseHostNetworkPod, query);
        return pods.filter((pod) => pod !== undefined);
    }

    async podsByNode(): Promise<ReadonlyMap<string, readonly SystemPod[]>> {
        const podsWithNodes = await this.requester.listRaw(SYSTEM_PODS_PATH, (json) => ({
            node: JsonReader.of(json).object("spec").string("nodeName"),
            pod: parseSystemPod(json),
        }));
        const byNode = new Map<string, SystemPod[]>();
        for (const { node, pod } of podsWithNodes)
            if (node !== undefined && pod !== undefined) byNode.getOrInsert(node, []).push(pod);
        return byNode;
    }

    async podsOfApp(app: string): Promise<readonly SystemPod[]> {
        const pods = await this.requester.listRaw(SYSTEM_PODS_PATH, parseSystemPod, {
            labelSelector: `k8s-app=${app}`,
        });
        return pods.filter((pod) => pod !== undefined);
    }

    stackObjects(): Promise<readonly StackObject[]> {
        return listStackObjects(this.requester);
    }

    findObjects(objects: readonly ObjectId[]): Promise<readonly StackObject[]> {
        return findObjects(this.requester, objects);
    }

    async createProbePod(name: string, nodeName: string, image: string): Promise<void> {
        const request = { namespace: NAMESPACE, body: buildProbePod(name, nodeName, image) };
        await ignoringStatuses(
            [CONFLICT],
            this.requester.request(({ core }) => core.createNamespacedPod(request)),
        );
    }

    async annotatePod(name: string, annotations: Annotations): Promise<void> {
        const request = { namespace: NAMESPACE, name, body: { metadata: { annotations } } };
        await this.requester.request(({ core, mergePatch }) => core.patchNamespacedPod(request, mergePatch));
    }

    async deletePod(name: string, gracePeriodSeconds?: number): Promise<void> {
        const request = { namespace: NAMESPACE, name, ...omitUndefined({ gracePeriodSeconds }) };
        await this.requester.remove(({ core }) => core.deleteNamespacedPod(request));
    }

    daemonSets(): Promise<readonly DaemonSet[]> {
        return this.requester.listRaw(DAEMON_SETS_PATH, parseDaemonSet);
    }

    rollouts(): Promise<readonly SystemRollout[]> {
        return listSystemRollouts(this.requester);
    }

    dns(): Promise<ClusterDns | undefined> {
        return readClusterDns(this.requester);
    }
}

function qualifyName(namespace: string | undefined, name: string): string {
    return namespace === undefined || namespace === NAMESPACE ? name : `${namespace}/${name}`;
}

/** Returns undefined if the pod is not a system pod, or has completed. */
export function parseSystemPod(json: unknown): SystemPod | undefined {
    const pod = JsonReader.of(json);
    const owners = pod.object("metadata").list("ownerReferences");
    const daemonSet = owners.find((owner) => owner.string("kind") === "DaemonSet")?.string("name");
    if (pod.object("metadata").requiredString("namespace") !== NAMESPACE && daemonSet === undefined) return undefined;
    const { name: podName, namespace, phase, mirror, labels, deleting, ready = false } = parsePod(json);
    // A pull pod fails by design.
    if (labels?.[PULL_LABEL] !== undefined) return undefined;
    const name = qualifyName(namespace, podName);
    const componentLabel = namespace === NAMESPACE ? labels?.[COMPONENT_LABEL] : undefined;
    const isProbePod = componentLabel === PROBE_POD_NAME;
    // k0s runs its node-local load balancer as a static pod, which the API shows as a mirror pod.
    const isBalancerPod = mirror && componentLabel === BALANCER_POD_NAME;
    // A completed probe pod is still returned, so that the caller can delete it.
    if (phase === "Succeeded" && !isProbePod) return undefined;
    const status = pod.object("status");
    const containers = status.list("containerStatuses");
    const readyTransitionTime = findCondition(status, "Ready")?.time("lastTransitionTime");
    const restarts = containers.map(parseCrashRestart).filter((restart) => restart !== undefined);
    const daemonSetName = daemonSet && qualifyName(namespace, daemonSet);
    return {
        name,
        // Probe pods and balancer pods have no DaemonSet to name their component.
        component: isProbePod || isBalancerPod ? componentLabel : daemonSetName,
        deleting,
        ready,
        readySince: readyTransitionTime === undefined ? undefined : Date.parse(readyTransitionTime),
        containersReady: containers.length > 0 && containers.every((container) => container.boolean("ready") === true),
        restartedAt: restarts.length === 0 ? undefined : Math.max(...restarts.map(({ restartedAt }) => restartedAt)),
        ...(restarts.length > 0 && {
            uptimeBeforeCrashMs: Math.max(...restarts.map(({ uptimeBeforeCrashMs }) => uptimeBeforeCrashMs)),
        }),
        fault: findPodFault(name, status),
        ...omitUndefined({
            address: podNetworkAddressOf(pod),
            createdAt: Date.parse(pod.object("metadata").time("creationTimestamp") ?? "") || undefined,
        }),
        ...(phase === "Failed" && { hasFailed: true }),
    };
}

function parseHostNetworkPod(json: unknown): HostNetworkPod | undefined {
    const spec = JsonReader.of(json).object("spec");
    const { name, namespace, phase } = parsePod(json);
    if (spec.boolean("hostNetwork") !== true || phase === "Succeeded" || phase === "Failed") return undefined;
    const settings = spec
        .list("containers")
        .flatMap((container) => [
            ...container.strings("command"),
            ...container.strings("args"),
            ...container.list("env").map((variable) => [variable.string("name"), variable.string("value")].join("=")),
        ]);
    return { name: qualifyName(namespace, name), settings };
}

function podNetworkAddressOf(pod: JsonReader): string | undefined {
    if (pod.object("spec").boolean("hostNetwork") === true) return undefined;
    return pod.object("status").string("podIP") || undefined;
}

/** Returns undefined unless the container is running again after a crash. */
function parseCrashRestart(container: JsonReader): Record<"restartedAt" | "uptimeBeforeCrashMs", number> | undefined {
    const startedAt = container.object("state").object("running").time("startedAt");
    const previous = container.object("lastState").object("terminated");
    if (startedAt === undefined || (previous.integer("exitCode") ?? 0) === 0) return undefined;
    const duration = Date.parse(previous.time("finishedAt") ?? "") - Date.parse(previous.time("startedAt") ?? "");
    // If the duration is unknown, Infinity makes the health check wait its maximum time for another crash.
    return { restartedAt: Date.parse(startedAt), uptimeBeforeCrashMs: duration >= 0 ? duration : Infinity };
}

/** Finds why a pod cannot run. A non-zero exit code counts as CrashLoopBackOff even before the kubelet backs off. */
export function findPodFault(pod: string, status: JsonReader): PodFault | undefined {
    for (const container of [...status.list("initContainerStatuses"), ...status.list("containerStatuses")]) {
        const state = container.object("state");
        const waiting = state.object("waiting");
        const reason = waiting.string("reason");
        const stateOfLastRun = reason === "CrashLoopBackOff" ? container.object("lastState") : state;
        const terminatedState = stateOfLastRun.object("terminated");
        const exitCode = terminatedState.integer("exitCode") ?? 0;
        if (exitCode !== 0) {
            const exitMessage = `container ${container.requiredString("name")} exited with code ${exitCode}`;
            const details = terminatedState.string("message") ?? terminatedState.string("reason");
            return {
                pod,
                reason: "CrashLoopBackOff",
                message: details === undefined ? exitMessage : `${exitMessage}: ${details}`,
            };
        }
        if (reason !== undefined && !STARTING_REASONS.includes(reason))
            return { pod, reason, message: waiting.string("message") ?? "" };
    }
    // The kubelet rejected or evicted the pod.
    const reason = status.string("reason");
    return reason === undefined ? undefined : { pod, reason, message: status.string("message") ?? "" };
}

export function parseDaemonSet(json: unknown): DaemonSet {
    const daemonSet = JsonReader.of(json);
    const metadata = daemonSet.object("metadata");
    const status = daemonSet.object("status");
    const spec = daemonSet.object("spec").object("template").object("spec");
    const selector = labelRequirements(spec.stringMap("nodeSelector"));
    const terms = spec
        .object("affinity")
        .object("nodeAffinity")
        .object("requiredDuringSchedulingIgnoredDuringExecution")
        .list("nodeSelectorTerms");
    // Terms with `matchFields` are ignored. If only such a term selects a Node, the health checks do not require a pod
    // on that Node, but still check a pod that exists there.
    const labelOnlyTerms = terms.filter((term) => !term.has("matchFields"));
    const hostPaths = spec.list("volumes").flatMap((volume) => volume.object("hostPath").string("path") ?? []);
    const variables = spec.list("containers").flatMap((container) => container.list("env"));
    const apiHost = variables
        .find((variable) => variable.string("name") === "KUBERNETES_SERVICE_HOST")
        ?.string("value");
    return {
        name: qualifyName(metadata.string("namespace"), metadata.requiredString("name")),
        ownedByK0s: metadata.stringMap("labels")[STACK_LABEL] !== undefined,
        rollingOut: (status.integer("updatedNumberScheduled") ?? 0) < (status.integer("desiredNumberScheduled") ?? 0),
        images: spec.list("containers").flatMap((container) => container.string("image") ?? []),
        // A Node must match the `nodeSelector` and, if there are affinity terms, one of them.
        nodeSelectorTerms:
            terms.length === 0
                ? [selector]
                : labelOnlyTerms.map((term) => [...selector, ...parseSelectorRequirements(term)]),
        tolerations: spec.list("tolerations").map(parseToleration),
        ...(hostPaths.length > 0 && { hostPaths }),
        ...(apiHost !== undefined && { apiHost }),
    };
}
