/**
 * k0s's leader applies each directory of `<dataDir>/manifests` as a "stack", and deletes the stack's objects that are in
 * none of its own files. A manifest's "name" is its path below that directory, such as `platform/shop.yaml`.
 */

/** The files that any release of k0s writes. An administrator may keep other files in the same stacks. */
const GENERATED_NAMES = [
    /^[^/]+\/ignored\.txt$/,
    /^(api-config\/v1beta1|autopilot\/autopilot|calico_init\/calico|etcd-member\/etcd|helm\/helm)-crd-.+\.yaml$/,
    /^helm\/(-?\d+_helm_extension_|addon_crd_manifest_).+\.yaml$/,
    /^(calico\/calico|windows\/windows)-[A-Z][A-Za-z]+-.+\.yaml$/,
    /^(bootstraprbac\/bootstrap-rbac|coredns\/coredns|defaultpsp\/default-psp|konnectivity\/konnectivity-agent)\.yaml$/,
    /^(kubelet\/kubelet-config|kubeproxy\/kube-proxy|kuberouter\/kube-router)\.yaml$/,
    /^(metrics\/pushgateway|metricserver\/metric_server)\.yaml$/,
];

/** Newer releases of k0s apply these stacks from memory, so that no file describes their objects. */
export const INTERNAL_STACKS = ["api-config", "autopilot", "bootstraprbac", "etcd-member", "helm", "windows"];

export function manifestsDirectory(dataDir: string): string {
    return `${dataDir}/manifests`;
}

/** Lists the manifests that pulumi-mke has copied to a controller, by name, with their checksums. It is in no stack. */
export const COPY_RECORD_NAME = ".pulumi-mke-copies.json";

/** Undefined unless k0s applies the file at this path. */
export function manifestNameOf(path: string, dataDir: string): string | undefined {
    const prefix = `${manifestsDirectory(dataDir)}/`;
    const name = path.slice(prefix.length);
    return path.startsWith(prefix) && /^[^/]+\/[^/]*\.yaml$/.test(name) ? name : undefined;
}

/** The entries of a map by path, such as the `files` input, that are manifests, by name. */
export function manifestsAmong<T>(byPath: Readonly<Record<string, T>>, dataDir: string): Record<string, T> {
    const entries = Object.entries(byPath).map(([path, value]) => [manifestNameOf(path, dataDir), value] as const);
    return Object.fromEntries(entries.flatMap(([name, value]) => (name === undefined ? [] : [[name, value]])));
}

export function isGeneratedByK0s(name: string): boolean {
    return GENERATED_NAMES.some((pattern) => pattern.test(name));
}

export function stackOf(name: string): string {
    return name.replace(/\/.*/s, "");
}

/** Identifies a Kubernetes object. `group` is "" for the core API, and `namespace` is "" if the object has none. */
export type ObjectId = Readonly<Record<"group" | "kind" | "namespace" | "name", string>>;

/** An object that k0s deletes if the leader's copy of `stack` lacks it. */
export interface StackObject extends ObjectId {
    readonly stack: string;
}

export function apiGroupOf(apiVersion: string): string {
    return apiVersion.replace(/\/?[^/]*$/, "");
}
