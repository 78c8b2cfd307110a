/** Builds the Nodes, conditions and labels that k0s 1.36.3 and its kubelet write. */
import { PORTS } from "../model/address";
import type { SimHost } from "../model/host";
import type { KubeObject, NewObject } from "../model/store";
import type { NodeConfig } from "./node-config";

/** The labels that k0s sets on EtcdMember objects (fixture `objects-3-controllers-1-worker.json`). */
export const LABELS = {
    /** The name of the controller's Lease. */
    lease: "k0s.k0sproject.io/controller-lease",
    /** Set by the controller. An invocation ID identifies one run of the k0s process. */
    controllerInvocationId: "k0s.k0sproject.io/shutdown-on-leave",
    /** Set by the k0s leader to that invocation ID, to ask the process to shut down and leave etcd. */
    shutdownRequestedFor: "k0s.k0sproject.io/shutdown",
} as const;

const CONTROL_PLANE_KEY = "node-role.kubernetes.io/control-plane";

/** The variants of a Node's `Ready` condition. */
const READY_STATES = {
    true: { status: "True", reason: "KubeletReady", message: "kubelet is posting ready status" },
    false: { status: "False", reason: "KubeletNotReady", message: "container runtime network not ready" },
    unknown: { status: "Unknown", reason: "NodeStatusUnknown", message: "Kubelet stopped posting node status." },
};

export function newNode(host: SimHost, config: NodeConfig, role: "controller" | "worker", podCIDR: string): NewObject {
    const taints = config.taints.map(parseTaint);
    if (role === "controller" && !config.noTaints) taints.unshift({ effect: "NoSchedule", key: CONTROL_PLANE_KEY });
    const labels = {
        "kubernetes.io/arch": host.options.arch ?? "amd64",
        "kubernetes.io/hostname": config.nodeName,
        "kubernetes.io/os": "linux",
        ...(role === "controller" && { [CONTROL_PLANE_KEY]: "true", "node.k0sproject.io/role": "control-plane" }),
        ...config.labels,
    };
    return {
        metadata: { name: config.nodeName, annotations: { "node.alpha.kubernetes.io/ttl": "0" }, labels },
        spec: { podCIDR, podCIDRs: [podCIDR], ...(taints.length > 0 && { taints }) },
        status: {},
    };
}

/** Returns the status that the kubelet writes at each start. The kubelet sets labels and taints only on a new Node. */
export function nodeStatus(host: SimHost, { nodeAddress, nodeName, version }: NodeConfig): Record<string, unknown> {
    const { arch = "amd64", cpus, memoryMiB = 8192 } = host.options;
    const capacity = { cpu: String(cpus), memory: `${memoryMiB * 1024}Ki`, pods: "110" };
    return {
        addresses: statusAddresses(nodeAddress.split(","), nodeName),
        capacity,
        allocatable: capacity,
        daemonEndpoints: { kubeletEndpoint: { Port: PORTS.kubelet } },
        nodeInfo: {
            architecture: arch,
            containerRuntimeVersion: "containerd://1.7.28",
            kubeletVersion: version.replace(/\+.*$/, ""),
            bootID: host.bootId,
            machineID: host.machineId,
            systemUUID: host.machineId,
            operatingSystem: "linux",
            osImage: "Debian GNU/Linux 12 (bookworm)",
        },
    };
}

/** Returns `status.addresses` of a Node or ControlNode. */
export function statusAddresses(ips: readonly string[], hostName: string): object[] {
    return [...ips.map((address) => ({ address, type: "InternalIP" })), { address: hostName, type: "Hostname" }];
}

export function conditionOf(status: KubeObject["status"], type: string): Record<string, string> | undefined {
    const conditions = (status?.["conditions"] ?? []) as Record<string, string>[];
    return conditions.find((condition) => condition["type"] === type);
}

export function readyCondition(ready: boolean | "unknown", now: string): Record<string, unknown> {
    const state = READY_STATES[String(ready) as keyof typeof READY_STATES];
    return { type: "Ready", ...state, lastTransitionTime: now, lastHeartbeatTime: now };
}

/** Returns the only condition of an EtcdMember. */
export function joinedCondition(joined: boolean, message: string, now: string): Record<string, unknown> {
    return { type: "Joined", status: joined ? "True" : "False", message, lastTransitionTime: now };
}

/** Parses `key=value:Effect` or `key:Effect`. */
function parseTaint(text: string): Record<string, string> {
    const [keyAndValue = "", effect = "NoSchedule"] = text.split(":");
    const [key = "", value] = keyAndValue.split("=");
    return { key, effect, ...(value !== undefined && { value }) };
}
