/** The fields that pulumi-mke reads from MKE's objects, from upgrade plans, and from the workloads that MKE scales. */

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
    /** The raw `spec.hosts`, or undefined if the field is missing. */
    readonly hosts: readonly unknown[] | undefined;
    readonly imageRegistry: ImageRegistry | undefined;
    /** `spec.cloudProvider.enabled`. */
    readonly cloudProvider: boolean;
    /** `spec.providerSpecs.k0sProviderSpecs.k0sDataDir`, which applies to all roles. */
    readonly dataDir?: string;
    /** `spec.kubelet`, if present. Each of `extraArgs` has the form `--name=value`. */
    readonly kubelet?: { readonly rootDir: string | undefined; readonly extraArgs: readonly string[] };
    /** `spec.backup.schedule`, if it is enabled or has a path, where earlier archives may remain. */
    readonly backupSchedule?: BackupSchedule;
    /** The generation and version that MKE's operator has applied, if the status reports them. */
    readonly observedGeneration: number | undefined;
    readonly appliedVersion: string | undefined;
    readonly phase: string | undefined;
    readonly conditions: readonly ConditionObject[];
}

export interface BackupSchedule {
    readonly path: string | undefined;
    /** Only one controller writes each backup. By default, all of them do. */
    readonly isLeaderOnly: boolean;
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
    /** A human-readable summary of the status. */
    readonly state: string;
}

export interface WorkloadObject {
    readonly kind: "Deployment" | "StatefulSet";
    readonly namespace: string;
    readonly name: string;
    readonly labels: Readonly<Record<string, string>>;
    readonly paused: boolean;
    /** False for a StatefulSet with the `OnDelete` update strategy. */
    readonly hasRollingUpdates: boolean;
    readonly generation: number;
    readonly observedGeneration: number;
    /** `spec.replicas`; the API's default is 1. */
    readonly desiredReplicas: number;
    readonly replicas: number;
    readonly updatedReplicas: number;
    readonly readyReplicas: number;
}

export interface AutopilotPlanObject {
    readonly name: string;
    /** Empty until k0s's autopilot has reconciled the Plan. */
    readonly state: string;
    /** When the Plan was created, or one of its nodes last changed its state, in milliseconds since 1970. */
    readonly advancedAt?: number;
}

/** A Plan of the system-upgrade-controller (`upgrade.cattle.io`). */
export interface NodePlanObject {
    /** `namespace/name`. */
    readonly name: string;
    /** The Nodes on which its jobs are running. */
    readonly applying: readonly string[];
}
