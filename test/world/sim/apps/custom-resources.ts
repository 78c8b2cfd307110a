/** Custom resources that own pods or workloads, and the options that imitate well-known operators. */
import { type KubeObject, type ObjectStore, type Resource, RESOURCES } from "../model/store";
import type { AppOptions, CustomKind } from "./manifests";

type Preset = Omit<AppOptions, "name">;

export const CLOUDNATIVE_PG = {
    kind: "Custom",
    owner: { apiVersion: "postgresql.cnpg.io/v1", kind: "Cluster", hasScale: true, operator: "newNames" },
    volume: "local",
    antiAffinity: true,
    readiness: "probe",
    graceSeconds: 1800,
    shutdownSeconds: 3,
} as const satisfies Preset;

/** A KubeVirt virtual machine that is restarted, not migrated, after an eviction. */
export const VIRTUAL_MACHINE = {
    kind: "Custom",
    owner: { apiVersion: "kubevirt.io/v1", kind: "VirtualMachineInstance", operator: "newOwner" },
    parent: { apiVersion: "kubevirt.io/v1", kind: "VirtualMachine" },
    restartPolicy: "Never",
    readiness: "gate",
} as const satisfies Preset;

export const ARGO_WORKFLOW = batchJobPreset("argoproj.io/v1alpha1", "Workflow");
export const TEKTON_TASK = batchJobPreset("tekton.dev/v1", "TaskRun");
export const SPARK_APPLICATION = batchJobPreset("sparkoperator.k8s.io/v1beta2", "SparkApplication");

function batchJobPreset(apiVersion: string, kind: string): Preset {
    const owner = { apiVersion, kind, operator: "runOnce" } as const;
    return { kind: "Custom", owner, restartPolicy: "Never", runSeconds: 3600 };
}

/** Creates the CustomResourceDefinition unless it exists. */
export function defineResource(store: ObjectStore, { apiVersion, kind, hasScale }: CustomKind): Resource {
    const [group = "", version = ""] = apiVersion.split("/");
    const plural = `${kind.toLowerCase()}${kind.endsWith("ch") ? "es" : "s"}`;
    const name = `${plural}.${group}`;
    const scale = { specReplicasPath: ".spec.instances", statusReplicasPath: ".status.instances" };
    const subresources = hasScale === true ? { status: {}, scale } : { status: {} };
    const versions = [{ name: version, served: true, subresources }];
    const spec = { group, names: { kind, plural }, scope: "Namespaced", versions };
    if (store.get(RESOURCES.crds, name) === undefined) store.create(RESOURCES.crds, { metadata: { name }, spec });
    return { group, version, plural, kind, namespaced: true, custom: true };
}

/** Returns the custom resource that owns the application's workload, and creates that resource if it is missing. */
export function ensureParent(store: ObjectStore, options: AppOptions): KubeObject | undefined {
    const { parent, namespace = "default" } = options;
    if (parent === undefined) return undefined;
    const resource = defineResource(store, parent);
    const name = parent.name ?? options.name;
    return store.get(resource, name, namespace) ?? store.create(resource, { metadata: { name, namespace }, spec: {} });
}
