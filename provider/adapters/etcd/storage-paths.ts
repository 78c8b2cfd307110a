/** Where the API server stores each resource in etcd. Paths are relative to its `--etcd-prefix`. */

/** The resources whose directory in etcd does not have their name. */
const DIRECTORIES: Readonly<Record<string, string>> = {
    replicationcontrollers: "controllers",
    endpoints: "services/endpoints",
    nodes: "minions",
    services: "services/specs",
    ingresses: "ingress",
};

/** The etcd keys of built-in resources lack the API group. Those that are not listed count as the core group. */
const BUILT_IN_GROUPS: Readonly<Record<string, RegExp>> = {
    apps: /^(controllerrevisions|daemonsets|deployments|replicasets|statefulsets)$/,
    batch: /jobs$/,
    autoscaling: /^horizontalpodautoscalers$/,
    policy: /^poddisruptionbudgets$/,
    "admissionregistration.k8s.io": /^(mutating|validating)/,
    "certificates.k8s.io": /^(certificatesigningrequests|clustertrustbundles|podcertificaterequests)$/,
    "coordination.k8s.io": /^lease/,
    "discovery.k8s.io": /^endpointslices$/,
    "flowcontrol.apiserver.k8s.io": /^(flowschemas|prioritylevelconfigurations)$/,
    "networking.k8s.io": /^(ingress|ipaddresses|networkpolicies|servicecidrs)/,
    "node.k8s.io": /^runtimeclasses$/,
    "rbac.authorization.k8s.io": /^(cluster)?role(binding)?s$/,
    "resource.k8s.io": /^(device|resourceclaim|resourceslices)/,
    "scheduling.k8s.io": /^priorityclasses$/,
    "storage.k8s.io": /^(csi|storageclasses|volumeatt)/,
};

/** The API servers' own addresses and allocations have no REST API. Even under `*.*`, they are never encrypted. */
export function isNeverEncrypted(path: string): boolean {
    return /^(masterleases|peerserverleases|ranges)\//.test(path);
}

/** A resource with a group is either built in, or a custom resource in its group's directory. */
export function directoriesOf(pattern: string): string[] {
    const [plural = "", ...group] = pattern.split(".");
    const builtIn = `${DIRECTORIES[plural] ?? plural}/`;
    return group.length === 0 ? [builtIn] : [builtIn, `${group.join(".")}/${plural}/`];
}

export function resourceOf(path: string): string {
    const [first = "", second = ""] = path.split("/");
    if (first.includes(".")) return `${second}.${first}`;
    const [plural = first] = Object.entries(DIRECTORIES).find(([, name]) => path.startsWith(`${name}/`)) ?? [];
    const [group] = Object.entries(BUILT_IN_GROUPS).find(([, pattern]) => pattern.test(plural)) ?? [];
    return group === undefined ? plural : `${plural}.${group}`;
}
