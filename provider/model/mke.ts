/** What is read of MKE's objects, of k0s's upgrade plans, and of the workloads that MKE scales. */

/** An operation of a JSON patch (RFC 6902). */
export interface PatchOperation {
    readonly op: "add" | "remove" | "test";
    readonly path: string;
    readonly value?: unknown;
}

export interface ConditionObject {
    readonly type: string;
    readonly status: string;
    readonly message: string;
}

export interface MkeConfigObject {
    readonly resourceVersion: string;
    readonly generation: number;
    readonly version: string | undefined;
    /** `spec.hosts` as it stands; undefined where the field is missing. */
    readonly hosts: readonly unknown[] | undefined;
    readonly imageRegistry: ImageRegistry | undefined;
    /** `spec.cloudProvider.enabled`. */
    readonly cloudProvider: boolean;
    /** `spec.providerSpecs.k0sProviderSpecs.k0sDataDir`, which applies to all roles. */
    readonly dataDir?: string;
    /** `spec.kubelet`, if present. Each of `extraArgs` has the form `--name=value`. */
    readonly kubelet?: { readonly rootDir: string | undefined; readonly extraArgs: readonly string[] };
    /** Fields of the status that say which generation and version were carried out, where there are any. */
    readonly observedGeneration: number | undefined;
    readonly appliedVersion: string | undefined;
    readonly phase: string | undefined;
    readonly conditions: readonly ConditionObject[];
}

/** `spec.registries.imageRegistry`: `url` is without a scheme. */
export interface ImageRegistry {
    readonly url: string;
    readonly caData: string | undefined;
    readonly credentialsSecretName: string | undefined;
}

export interface MkeReleaseObject {
    readonly name: string;
    readonly version: string | undefined;
    readonly ready: boolean;
    /** What its status says, for a person. */
    readonly state: string;
}

export interface WorkloadObject {
    readonly kind: "Deployment" | "StatefulSet";
    readonly namespace: string;
    readonly name: string;
    readonly labels: Readonly<Record<string, string>>;
    readonly paused: boolean;
    /** False for a StatefulSet that replaces its pods only when somebody deletes them. */
    readonly rolls: boolean;
    readonly generation: number;
    readonly observedGeneration: number;
    /** `spec.replicas`; the API's default is 1. */
    readonly wanted: number;
    readonly replicas: number;
    readonly updated: number;
    readonly ready: number;
}

export interface PlanObject {
    readonly name: string;
    /** "" before autopilot looked at it. */
    readonly state: string;
}

/** A Plan of the system-upgrade-controller (`upgrade.cattle.io`). */
export interface NodePlanObject {
    /** `namespace/name`. */
    readonly name: string;
    /** The Nodes on which its jobs are running. */
    readonly applying: readonly string[];
}
