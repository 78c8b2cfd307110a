import { defined } from "../../basics/defined";
import { BALANCER, type DaemonSet, type PodFault, PROBE, type SystemPod } from "../../model/system-pods";
import { requirementsOf } from "./budgets";
import { type Calls, ignoringStatuses } from "./calls";
import { Fields } from "./fields";
import type { Annotations, KubeSystem } from "./index";
import { conditionOf, parsePod, parseToleration } from "./parse";
import { COMPONENT_LABEL, probePod } from "./probe-pod";

const NAMESPACE = "kube-system";
const CONFLICT = 409;
const PODS = "/api/v1/namespaces/kube-system/pods";
const DAEMON_SETS = "/apis/apps/v1/daemonsets";
const STACK_LABEL = "k0s.k0sproject.io/stack";
const STARTING = ["ContainerCreating", "PodInitializing"];

export class SystemClient implements KubeSystem {
    constructor(private readonly calls: Calls) {}

    async podsOn(nodeName: string): Promise<readonly SystemPod[]> {
        const pods = await this.calls.listAt("/api/v1/pods", parseSystemPod, {
            fieldSelector: `spec.nodeName=${nodeName}`,
        });
        return pods.filter((pod) => pod !== undefined);
    }

    async podsByNode(): Promise<ReadonlyMap<string, readonly SystemPod[]>> {
        const parse = (json: unknown) =>
            [Fields.of(json).inner("spec").text("nodeName"), parseSystemPod(json)] as const;
        const byNode = new Map<string, SystemPod[]>();
        for (const [node, pod] of await this.calls.listAt(PODS, parse))
            if (node !== undefined && pod !== undefined) byNode.set(node, [...(byNode.get(node) ?? []), pod]);
        return byNode;
    }

    async createProbe(name: string, nodeName: string, image: string): Promise<void> {
        const request = { namespace: NAMESPACE, body: probePod(name, nodeName, image) };
        await ignoringStatuses(
            [CONFLICT],
            this.calls.ask(({ core }) => core.createNamespacedPod(request)),
        );
    }

    async annotatePod(name: string, annotations: Annotations): Promise<void> {
        const request = { namespace: NAMESPACE, name, body: { metadata: { annotations } } };
        await this.calls.ask(({ core, mergePatch }) => core.patchNamespacedPod(request, mergePatch));
    }

    async deletePod(name: string, gracePeriodSeconds?: number): Promise<void> {
        const request = { namespace: NAMESPACE, name, ...defined({ gracePeriodSeconds }) };
        await this.calls.remove(({ core }) => core.deleteNamespacedPod(request));
    }

    daemonSets(): Promise<readonly DaemonSet[]> {
        return this.calls.listAt(DAEMON_SETS, parseDaemonSet);
    }
}

function qualified(namespace: string | undefined, name: string): string {
    return namespace === undefined || namespace === NAMESPACE ? name : `${namespace}/${name}`;
}

/**
 * Returns undefined for a pod that is neither in kube-system nor of a DaemonSet, and for a completed pod. pulumi-mke's own network
 * test pod (`PROBE`) is returned even when completed, so that it can be deleted.
 */
export function parseSystemPod(json: unknown): SystemPod | undefined {
    const pod = Fields.of(json);
    const owners = pod.inner("metadata").list("ownerReferences");
    const daemonSet = owners.find((owner) => owner.text("kind") === "DaemonSet")?.text("name");
    if (pod.inner("metadata").needed("namespace") !== NAMESPACE && daemonSet === undefined) return undefined;
    const { name: ownName, namespace, phase, mirror, labels, deleting, ready = false } = parsePod(json);
    const name = qualified(namespace, ownName);
    const label = namespace === NAMESPACE ? labels?.[COMPONENT_LABEL] : undefined;
    if (phase === "Succeeded" && label !== PROBE) return undefined;
    const status = pod.inner("status");
    const containers = status.list("containerStatuses");
    const changed = conditionOf(status, "Ready")?.time("lastTransitionTime");
    const restarts = containers.flatMap(restartOf);
    return {
        name,
        component:
            label === PROBE || (mirror && label === BALANCER) ? label : daemonSet && qualified(namespace, daemonSet),
        deleting,
        ready,
        readySince: changed === undefined ? undefined : Date.parse(changed),
        containersReady: containers.length > 0 && containers.every((one) => one.flag("ready") === true),
        restartedAt: restarts.length === 0 ? undefined : Math.max(...restarts.map(({ at }) => at)),
        ...(restarts.length > 0 && { crashedAfter: Math.max(...restarts.map(({ crashedAfter }) => crashedAfter)) }),
        fault: faultOf(name, status),
        ...(pod.inner("spec").flag("hostNetwork") !== true && defined({ address: status.text("podIP") || undefined })),
        ...(phase === "Failed" && { hasFailed: true }),
    };
}

/** For a container that is running again after a crash: when it restarted, and how long (ms) the crashed run lasted. */
function restartOf(container: Fields): { readonly at: number; readonly crashedAfter: number }[] {
    const startedAt = container.inner("state").inner("running").time("startedAt");
    const previous = container.inner("lastState").inner("terminated");
    if (startedAt === undefined || (previous.integer("exitCode") ?? 0) === 0) return [];
    const duration = Date.parse(previous.time("finishedAt") ?? "") - Date.parse(previous.time("startedAt") ?? "");
    return [{ at: Date.parse(startedAt), crashedAfter: duration >= 0 ? duration : Infinity }];
}

export function faultOf(pod: string, status: Fields): PodFault | undefined {
    for (const container of [...status.list("initContainerStatuses"), ...status.list("containerStatuses")]) {
        const state = container.inner("state");
        const waiting = state.inner("waiting");
        const reason = waiting.text("reason");
        const exited = (reason === "CrashLoopBackOff" ? container.inner("lastState") : state).inner("terminated");
        const exitCode = exited.integer("exitCode") ?? 0;
        if (exitCode !== 0) {
            const exit = `container ${container.needed("name")} exited with code ${exitCode}`;
            const details = exited.text("message") ?? exited.text("reason");
            return { pod, reason: "CrashLoopBackOff", message: details === undefined ? exit : `${exit}: ${details}` };
        }
        if (reason !== undefined && !STARTING.includes(reason))
            return { pod, reason, message: waiting.text("message") ?? "" };
    }
    // The kubelet rejected or evicted the pod.
    const reason = status.text("reason");
    return reason === undefined ? undefined : { pod, reason, message: status.text("message") ?? "" };
}

export function parseDaemonSet(json: unknown): DaemonSet {
    const daemonSet = Fields.of(json);
    const [metadata, status] = [daemonSet.inner("metadata"), daemonSet.inner("status")];
    const spec = daemonSet.inner("spec").inner("template").inner("spec");
    const selector = Object.entries(spec.map("nodeSelector")).map(([key, value]) => ({
        key,
        operator: "In",
        values: [value],
    }));
    const terms = spec
        .inner("affinity")
        .inner("nodeAffinity")
        .inner("requiredDuringSchedulingIgnoredDuringExecution")
        .list("nodeSelectorTerms");
    // Terms with `matchFields` are ignored. If only such a term selects a Node, the health checks do not require a pod
    // on that Node, but still check a pod that exists there.
    const evaluable = terms.filter((term) => !term.has("matchFields"));
    const variables = spec.list("containers").flatMap((container) => container.list("env"));
    const apiHost = variables.find((one) => one.text("name") === "KUBERNETES_SERVICE_HOST")?.text("value");
    return {
        name: qualified(metadata.text("namespace"), metadata.needed("name")),
        ownedByK0s: metadata.map("labels")[STACK_LABEL] !== undefined,
        rollingOut: (status.integer("updatedNumberScheduled") ?? 0) < (status.integer("desiredNumberScheduled") ?? 0),
        images: spec.list("containers").flatMap((container) => container.text("image") ?? []),
        nodeTerms: terms.length === 0 ? [selector] : evaluable.map((term) => [...selector, ...requirementsOf(term)]),
        tolerations: spec.list("tolerations").map(parseToleration),
        ...(apiHost !== undefined && { apiHost }),
    };
}
