import { parseJsonObject } from "../raw-object";
import type { NodeTaint } from "../cluster";
import type { SelectorRequirement } from "../drains/selector";

/**
 * The name of the static pod of node-local load balancing, for Envoy and Traefik alike. The kubelet appends the Node's
 * name.
 */
export const BALANCER_POD_NAME = "nllb";

/** The short-lived pods with which pulumi-mke checks that a Node can give a pod an address. */
export const PROBE_POD_NAME = "pulumi-mke-probe";

/** The DaemonSet through whose pods the API servers reach kubelets, webhooks and Services. Also their `k8s-app` label. */
export const KONNECTIVITY_AGENT = "konnectivity-agent";

/** The DaemonSets that a node needs to be usable, each with the path of its manifest in k0s's data directory. */
export const REQUIRED_DAEMON_SETS: Readonly<Record<string, string>> = {
    "kube-proxy": "manifests/kubeproxy/kube-proxy.yaml",
    "kube-router": "manifests/kuberouter/kube-router.yaml",
    "calico-node": "manifests/calico/calico-DaemonSet-calico-node.yaml",
};

/**
 * An annotation on the `kube-system` namespace: the pods that were already failing when the latest upgrade began, as a
 * `FailingByNode`. It is stored in the cluster because workers may be upgraded in a later run.
 */
export const FAILING_PODS_ANNOTATION = "pulumi-mke/failing-before-upgrade";

/** The `component` of each failing pod (see `SystemPod`), by Node name. */
export type FailingByNode = Readonly<Record<string, readonly string[]>>;

/** The Node's components that were failing before the upgrade. Empty if the annotation is malformed. */
export function failingBeforeUpgrade(annotations: Readonly<Record<string, string>>, nodeName: string): unknown[] {
    const components = parseJsonObject(annotations[FAILING_PODS_ANNOTATION])[nodeName];
    return Array.isArray(components) ? components : [];
}

/**
 * A pod that belongs to `kube-system` or to a DaemonSet, and has not completed. Outside `kube-system`, names have the
 * form `namespace/name`.
 */
export interface SystemPod {
    readonly name: string;
    /** The name of its DaemonSet, `BALANCER_POD_NAME` or `PROBE_POD_NAME`. undefined for any other pod. */
    readonly component: string | undefined;
    /** In milliseconds since 1970. */
    readonly createdAt?: number;
    readonly deleting: boolean;
    /** Its Ready condition, which the node controller clears when the kubelet stops reporting. */
    readonly ready: boolean;
    /** When that condition last changed, in milliseconds since 1970. */
    readonly readySince: number | undefined;
    /** Whether the kubelet last reported the containers as ready. The value goes stale if the kubelet stops. */
    readonly containersReady: boolean;
    /** When a container last started again after a crash, in milliseconds since 1970. */
    readonly restartedAt: number | undefined;
    /** The longest that a container ran before its last crash, in milliseconds. */
    readonly uptimeBeforeCrashMs?: number;
    readonly fault: PodFault | undefined;
    /** Absent for a pod on the host's network. */
    readonly address?: string;
    /** The kubelet will not start it again. */
    readonly hasFailed?: true;
}

export interface HostNetworkPod {
    /** `namespace/name`, except in `kube-system`. */
    readonly name: string;
    /** The words of its containers' commands, and their variables as `name=value`. Not redacted. */
    readonly settings: readonly string[];
}

/** Why a pod cannot start or keep running. */
export interface PodFault {
    readonly pod: string;
    /** The reason that the kubelet reports, for example `ImagePullBackOff`. */
    readonly reason: string;
    /** The message is not redacted, so it may contain secrets. */
    readonly message: string;
}

export interface DaemonSet {
    /** `namespace/name`, except in `kube-system`. */
    readonly name: string;
    /** k0s applies it, as opposed to an administrator or an add-on. */
    readonly ownedByK0s: boolean;
    /** Some of its pods still have an earlier template. */
    readonly rollingOut: boolean;
    readonly images: readonly string[];
    /** A Node must meet all requirements of one term. */
    readonly nodeSelectorTerms: readonly (readonly SelectorRequirement[])[];
    readonly tolerations: readonly Toleration[];
    /** The paths of its `hostPath` volumes. Absent if it has none. */
    readonly hostPaths?: readonly string[];
    /** The `KUBERNETES_SERVICE_HOST` that a container sets; absent if none does. */
    readonly apiHost?: string;
}

/** An empty key or effect, or an undefined value, matches any. */
export interface Toleration {
    readonly key: string;
    readonly value: string | undefined;
    readonly effect: string;
}

export function tolerates(tolerations: readonly Toleration[], taint: NodeTaint): boolean {
    return tolerations.some(
        ({ key, value, effect }) =>
            ["", taint.key].includes(key) &&
            ["", taint.effect].includes(effect) &&
            [undefined, taint.value ?? ""].includes(value),
    );
}

/** A Deployment, DaemonSet or Helm chart that k0s applies. */
export interface SystemRollout {
    /** For example `Deployment/coredns`. */
    readonly name: string;
    /** What the rollout still waits for, or undefined if it is complete. Not redacted. */
    readonly waitsFor: string | undefined;
    /** Set while a Deployment or DaemonSet waits only for pods. */
    readonly pods?: Readonly<Record<"desired" | "updated" | "available", number>>;
    /** Set while Helm may be at work on a chart, which shows no progress until it ends. */
    readonly timeoutSeconds?: number;
}

export interface ClusterDns {
    /** The cluster IP of the Service `kube-dns`. */
    readonly address: string;
    /** The resourceVersion of CoreDNS's ConfigMap. */
    readonly configVersion: string | undefined;
}
