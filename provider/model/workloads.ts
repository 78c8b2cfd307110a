/** Applications and their volumes, as far as a drain affects them. */
import type { SelectorRequirement } from "./selector";
import type { Toleration } from "./system-pods";

export interface ObjectName {
    readonly namespace: string;
    readonly name: string;
}

export function qualifiedName({ namespace, name }: ObjectName): string {
    return `${namespace}/${name}`;
}

/** The controller of a pod or a ReplicaSet. */
export interface WorkloadOwner extends ObjectName {
    readonly apiVersion: string;
    readonly kind: string;
}

/** Identifies a workload, for example `StatefulSet default/db`. */
export function workloadName(owner: WorkloadOwner): string {
    return `${owner.kind} ${qualifiedName(owner)}`;
}

/** A Deployment, ReplicaSet or StatefulSet. */
export interface ScalableObject {
    readonly replicas: number;
    readonly minReadySeconds: number;
    readonly selector: readonly SelectorRequirement[];
    readonly owner: WorkloadOwner | undefined;
}

export interface WorkloadPod extends ObjectName {
    readonly uid: string;
    readonly owner: WorkloadOwner | undefined;
    /** Undefined until the pod is scheduled. */
    readonly nodeName: string | undefined;
    /** `ended`: terminating, succeeded or failed. `starting` includes a pod that is failing. */
    readonly state: "ready" | "starting" | "unschedulable" | "ended";
    /** The scheduler's or the kubelet's message. Not redacted. */
    readonly problem: string | undefined;
    /** A container has crashed or cannot be created. */
    readonly isFailing: boolean;
    /** When its Ready condition last changed; 0 if unknown. */
    readonly readySince: number;
    readonly tolerations: readonly Toleration[];
    /** Its restart policy is not `Always`, as in a Job. */
    readonly runsToCompletion: boolean;
    /** The topology keys of its `DoNotSchedule` spread constraints. */
    readonly spreadKeys: readonly string[];
    readonly claims: readonly string[];
    /** Claims that are deleted with the pod. */
    readonly ephemeralClaims: readonly string[];
    readonly writesHostPath: boolean;
}

/** A workload before a drain. */
export interface RecordedWorkload extends WorkloadOwner {
    /** The number of its pods that were Ready. */
    readonly ready: number;
    /**
     * True if it was found as a Deployment, ReplicaSet or StatefulSet before the drain. If that object is missing
     * later, the workload has been deleted.
     */
    readonly isScalable: boolean;
}

/** A workload as it is now. */
export interface ObservedWorkload extends RecordedWorkload {
    /** Undefined for an unknown kind; 0 if the workload was deleted. */
    readonly replicas: number | undefined;
    readonly minReadySeconds?: number | undefined;
    readonly pods: readonly WorkloadPod[];
}

/**
 * The workloads on a Node and their Ready counts before its drain. The record is kept until they have recovered, so
 * that a retry does not mistake the reduced counts for normal.
 */
export interface DrainRecord {
    readonly nodeName: string;
    /** When the record was written, by the API server's clock. */
    readonly writtenAt: number;
    /**
     * The Pulumi resource that replaces the node. Set if the node is deleted before its replacement joins, so that the
     * join waits for the workloads to recover.
     */
    readonly successor?: string | undefined;
    /**
     * The user allowed the removal even if workloads do not recover, so the replacement's join only warns about them.
     */
    readonly isWaived?: boolean;
    readonly workloads: readonly RecordedWorkload[];
    /** The PersistentVolumeClaims, as `namespace/name`, whose volumes are lost when the node is removed. */
    readonly lostClaims: readonly string[];
}

export interface PersistentVolume {
    readonly name: string;
    /** Its source is `local` or `hostPath`. */
    readonly isHostPath: boolean;
    /** Required node affinity: a Node must meet all requirements of one term. */
    readonly nodeSelectorTerms: readonly (readonly SelectorRequirement[])[];
    /** The claim that it is bound to, as `namespace/name`. */
    readonly claim?: string;
}
