/**
 * k0s's leader applies each directory of `<dataDir>/manifests` as a "stack", and deletes the stack's objects that are in
 * none of its own files. A manifest's "name" is its path below that directory, such as `platform/shop.yaml`.
 */

import { readField } from "../settings/config-fields";
import { isFlagEnabled, listDisabledComponents, usesDynamicConfig } from "./flags";

/** The settings that decide which of k0s's components a controller runs. `config` is its k0s.yaml. */
export interface ComponentSettings {
    readonly flags: readonly string[];
    readonly config: unknown;
}

type Condition = (settings: ComponentSettings) => boolean;

function runs(component: string): Condition {
    return ({ flags }) => !listDisabledComponents(flags).includes(component);
}

function runsNetwork(provider: string): Condition {
    return (settings) => {
        // With dynamic configuration, only the ClusterConfig object may name the provider.
        const fallback = usesDynamicConfig(settings.flags) ? provider : "kuberouter";
        const configured = readField(settings.config, ["spec", "network", "provider"]) ?? fallback;
        return runs("network-provider")(settings) && configured === provider;
    };
}

/** The files that any release of k0s writes, and when. An administrator may keep other files in the same stacks. */
const GENERATED_NAMES: readonly (readonly [RegExp, Condition])[] = [
    [/^[^/]+\/ignored\.txt$/, () => true],
    [/^(api-config\/v1beta1|etcd-member\/etcd)-crd-.+\.yaml$/, () => true],
    [/^(defaultpsp\/default-psp|kubelet\/kubelet-config)\.yaml$/, () => true],
    [/^etcd\/etcd-crd-etcd\.k0sproject\.io_etcdmembers\.yaml$/, () => true],
    [/^autopilot\/autopilot-crd-.+\.yaml$/, runs("autopilot")],
    [/^bootstraprbac\/bootstrap-rbac\.yaml$/, runs("system-rbac")],
    [/^(calico_init\/calico-crd|calico\/calico-[A-Z][A-Za-z]+)-.+\.yaml$/, runsNetwork("calico")],
    [/^coredns\/coredns\.yaml$/, runs("coredns")],
    [/^helm\/(helm-crd-|-?\d+_helm_extension_|addon_crd_manifest_).+\.yaml$/, runs("helm")],
    [/^konnectivity\/konnectivity-agent\.yaml$/, runs("konnectivity-server")],
    [/^kubeproxy\/kube-proxy\.yaml$/, runs("kube-proxy")],
    [/^kuberouter\/kube-router\.yaml$/, runsNetwork("kuberouter")],
    [/^metrics\/pushgateway\.yaml$/, ({ flags }) => isFlagEnabled(flags, "--enable-metrics-scraper")],
    [/^metricserver\/metric_server\.yaml$/, runs("metrics-server")],
    [/^windows\/windows-[A-Z][A-Za-z]+-.+\.yaml$/, runs("windows-node")],
];

/** Newer releases of k0s apply these stacks from memory, so that no file describes their objects. */
export const INTERNAL_STACKS = ["api-config", "autopilot", "bootstraprbac", "etcd-member", "helm", "windows"];

export function manifestsDirectory(dataDir: string): string {
    return `${dataDir}/manifests`;
}

/** Lists the manifests that pulumi-mke has copied to a controller, by name, with their checksums. It is in no stack. */
export const COPY_RECORD_NAME = ".pulumi-mke-copies.json";

/** On kube-system: for each manifest in `files`, whether its entry has created it. It outlasts every controller. */
export const ORIGINS_ANNOTATION = "pulumi-mke/manifests";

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

/** An administrator who disables a component may take over its files. */
export function isGeneratedByK0s(name: string, settings: ComponentSettings): boolean {
    return GENERATED_NAMES.some(([pattern, isWritten]) => pattern.test(name) && isWritten(settings));
}

export function isAdministratorsManifest(name: string, settings: ComponentSettings): boolean {
    return name.endsWith(".yaml") && !isGeneratedByK0s(name, settings);
}

export function stackOf(name: string): string {
    return name.replace(/\/.*/s, "");
}

/** Identifies a Kubernetes object. `group` is "" for the core API, and `namespace` is "" if the object has none. */
export type ObjectId = Readonly<Record<"group" | "kind" | "namespace" | "name", string>>;

/** An object that k0s deletes if the leader's copy of `stack` lacks it. `stack` is "" for an object of no stack. */
export interface StackObject extends ObjectId {
    readonly stack: string;
}

export function apiGroupOf(apiVersion: string): string {
    return apiVersion.replace(/\/?[^/]*$/, "");
}

/** k0s ignores the namespace in the manifest of a cluster-scoped object. */
export function isSameObject(a: ObjectId, b: ObjectId): boolean {
    const isSameNamespace = a.namespace === b.namespace || a.namespace === "" || b.namespace === "";
    return a.name === b.name && a.kind === b.kind && a.group === b.group && isSameNamespace;
}

/** Deleting an object of these kinds also deletes what it contains. */
const KINDS_WITH_DATA = ["Namespace", "CustomResourceDefinition", "PersistentVolume", "PersistentVolumeClaim"];

export function holdsData({ kind }: ObjectId): boolean {
    return KINDS_WITH_DATA.includes(kind);
}

export function formatObject({ kind, namespace, name }: ObjectId): string {
    return `${kind} ${namespace}${namespace && "/"}${name}`;
}
