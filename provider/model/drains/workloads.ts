/** Applications and their volumes, as far as a drain affects them. */
import type { RawObject } from "../raw-object";
import type { SelectorRequirement } from "./selector";
import type { Toleration } from "../checks/system-pods";

export interface ObjectName {
    readonly namespace: string;
    readonly name: string;
}

export function qualifiedName({ namespace, name }: ObjectName): string {
    return `${namespace}/${name}`;
}

export function parseQualifiedName(text: string): ObjectName {
    const [namespace = "", name = ""] = text.split("/");
    return { namespace, name };
}

/** The controller of a pod, or of another owner. */
export interface WorkloadOwner extends ObjectName {
    readonly apiVersion: string;
    readonly kind: string;
}

/** Identifies a workload, for example `StatefulSet default/db`. */
export function workloadName(owner: WorkloadOwner): string {
    return `${owner.kind} ${qualifiedName(owner)}`;
}

/** True for a Deployment, ReplicaSet or StatefulSet, whose behaviour is known. Any other owner belongs to an operator. */
export function isBuiltIn({ apiVersion, kind }: WorkloadOwner): boolean {
    return apiVersion === "apps/v1" && ["Deployment", "ReplicaSet", "StatefulSet"].includes(kind);
}

/** The object that a `WorkloadOwner` refers to. */
export interface OwnerObject {
    readonly isDeleted: boolean;
    /** Undefined for a custom resource without a scale subresource. */
    readonly replicas: number | undefined;
    readonly minReadySeconds: number;
    /** Empty for a custom resource. */
    readonly selector: readonly SelectorRequirement[];
    /** The labels of its pod template. Absent for a custom resource. */
    readonly podLabels?: Readonly<Record<string, string>>;
    readonly owner: WorkloadOwner | undefined;
    /** A StatefulSet that creates a pod only while all lower ordinals are Ready. */
    readonly isOrdered: boolean;
    /** Present while a ReplicaSet has fewer pods than it wants, because it could not create one. */
    readonly replicaFailure?: ReplicaFailure | undefined;
}

export interface ReplicaFailure {
    /** Not redacted. */
    readonly message: string;
    /** The cause is a quota that has room for a new pod once an old one is gone. */
    readonly isFreedByEviction: boolean;
}

/** The grace period of a terminating pod. Times are in milliseconds since 1970. */
export interface GracePeriod {
    readonly startsAt: number;
    readonly endsAt: number;
}

/** Amounts by resource name, in cores, bytes or pieces. */
export type Resources = Readonly<Record<string, number>>;

export interface SpreadConstraint {
    readonly topologyKey: string;
    /** `DoNotSchedule`. */
    readonly isRequired: boolean;
    readonly maxSkew: number;
    readonly minDomains: number;
    /** Includes the pod's values for `matchLabelKeys`. */
    readonly selector: readonly SelectorRequirement[];
    readonly honorsAffinity: boolean;
    readonly honorsTaints: boolean;
}

/** What a pod requires of its Node. */
export interface Placement {
    /** A Node must meet all requirements of one term. The key `metadata.name` is a field. */
    readonly nodeTerms: readonly (readonly SelectorRequirement[])[];
    readonly antiAffinity: readonly {
        readonly topologyKey: string;
        readonly selector: readonly SelectorRequirement[];
    }[];
    readonly spread: readonly SpreadConstraint[];
    /** What the scheduler reserves for the whole pod. */
    readonly requests: Resources;
}

export function hasFinished({ phase }: { readonly phase: string }): boolean {
    return phase === "Succeeded" || phase === "Failed";
}

/** A container's run that ended with an error. */
export interface Crash {
    readonly uptimeMs: number;
    /** The kubelet delays the restart, or has delayed it. It does so from the second crash in a row. */
    readonly isRepeated: boolean;
}

export interface WorkloadPod extends ObjectName {
    readonly uid: string;
    readonly owner: WorkloadOwner | undefined;
    readonly ownerKind: string | undefined;
    readonly labels: Readonly<Record<string, string>>;
    readonly phase: string;
    readonly mirror: boolean;
    /** Absent unless the pod is terminating. */
    readonly gracePeriod?: GracePeriod | undefined;
    /** Undefined until the pod is scheduled. */
    readonly nodeName: string | undefined;
    /** `ended`: terminating, succeeded or failed. `starting` includes a pod that is failing. */
    readonly state: "ready" | "starting" | "unschedulable" | "ended";
    /** The scheduler's or the kubelet's message. Not redacted. */
    readonly problem: string | undefined;
    /** A container has crashed or cannot be created. */
    readonly isFailing: boolean;
    /** The previous run of each container that has crashed. */
    readonly crashes: readonly Crash[];
    /** It is deleted and its containers have exited, but finalizers keep the object, and with it the pod's name. */
    readonly awaitsFinalizers: boolean;
    /** When the kubelet accepted it. */
    readonly acceptedAt: number | undefined;
    readonly priority: number;
    /** When its Ready condition last changed; 0 if unknown. */
    readonly readySince: number;
    readonly tolerations: readonly Toleration[];
    /** When its last container started. Undefined while a container is waiting or has not passed its startup probe. */
    readonly runningSince: number | undefined;
    /** `Always`, `OnFailure` or `Never`. */
    readonly restartPolicy: string;
    /** It has a readiness probe or a readiness gate. */
    readonly hasReadinessCheck: boolean;
    /** The topology keys by which a required anti-affinity keeps it apart from pods with its own labels. */
    readonly antiAffinityKeys: readonly string[];
    /** The Node labels that its node selector, node affinity and spread constraints refer to. */
    readonly nodeLabelKeys: readonly string[];
    /** The topology keys of its `DoNotSchedule` spread constraints. */
    readonly spreadKeys: readonly string[];
    readonly claims: readonly string[];
    /** Claims that are deleted with the pod. */
    readonly ephemeralClaims: readonly string[];
    readonly writesHostPath: boolean;
    /** The paths on the host to which it may write, normalised. Absent if there are none. */
    readonly writableHostPaths?: readonly string[];
    readonly runtimeClass?: string;
    readonly placement: Placement;
    /** A hash of its containers' names, image repositories, commands and arguments. */
    readonly containers: string;
    /** One of its containers or init containers has run. */
    readonly hasStarted: boolean;
    /** In milliseconds since 1970; 0 if unknown. */
    readonly createdAt: number;
}

/** A workload before a drain. */
export interface RecordedWorkload extends WorkloadOwner {
    /** The number of its pods that were Ready. */
    readonly ready: number;
    /**
     * Its desired replica count is a number of pods. That is false for a custom resource that has no scale subresource,
     * or that runs several pods for each replica.
     */
    readonly isScalable: boolean;
    /** The labels of one of its pods on the Node, so that `drain.rules` apply after that pod is gone. */
    readonly podLabels?: Readonly<Record<string, string>> | undefined;
    /** The UIDs of its pods on the Node whose restart policy lets them finish. */
    readonly finishingUids?: readonly string[] | undefined;
    /** Its pods on the Node can finish, and have neither a readiness check nor a claim. */
    readonly mayBeBatch?: true | undefined;
}

/** A workload as it is now. */
export interface ObservedWorkload extends RecordedWorkload {
    /** How many pods it wants: 0 if it was deleted, and undefined if that is not known. */
    readonly replicas: number | undefined;
    readonly minReadySeconds?: number | undefined;
    readonly isOrdered?: boolean | undefined;
    /** The custom resource that controls this StatefulSet or Deployment, if any. */
    readonly controller?: WorkloadOwner | undefined;
    readonly pods: readonly WorkloadPod[];
    /** A running or Pending pod of a Job that is named after the workload, such as one that clones a replica. */
    readonly jobPod?: WorkloadPod | undefined;
    /** Why the dry run of its next pod failed, before a drain that would evict all Ready pods. Not redacted. */
    readonly createFailure?: string | undefined;
    /** Of the ReplicaSet of its Ready pods. Read only before such a drain. */
    readonly replicaFailure?: ReplicaFailure | undefined;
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
    /** The claims that the drain deletes. They are recorded before the first is deleted. */
    readonly claimsToRecreate?: readonly ClaimToRecreate[];
    readonly movedClaims?: readonly ReplicaClaim[];
    /**
     * The record has outlived its drain, because the owner of its one workload created no new pod. `nodeName` then
     * holds the workload's name, so that the record belongs to no Node.
     */
    readonly isUnrecovered?: true;
}

/** A claim on a leaving Node, and what must be remembered about its pod after the eviction. */
export interface ReplicaClaim extends ObjectName {
    readonly uid: string;
    /** The pod that uses the claim, or "". All claims of one pod leave together. */
    readonly podName: string;
    readonly workload: RecordedWorkload | undefined;
    /** The labels that `drain.rules` are matched against. */
    readonly labels?: Readonly<Record<string, string>> | undefined;
    /** See `WorkloadPod`. */
    readonly containers?: string | undefined;
    /** Names the workload, or the custom resource that owns it. Its replicas leave a Node one at a time. */
    readonly application?: string | undefined;
}

export interface ClaimToRecreate extends ReplicaClaim {
    /** A rule gives the data up, so no peer is required. */
    readonly isDiscarded?: true;
    /** The claim to create after the deletion, if no controller would. */
    readonly replacement?: RawObject;
}

/**
 * The cluster before the first join of a replacement. While old and new Nodes overlap, a workload can have more Ready
 * pods than it had before or will have afterwards.
 */
export interface PreJoinRecord {
    /** By the API server's clock. */
    readonly writtenAt: number;
    readonly nodeCount: number;
    /** The UIDs of the Nodes that were known to be leaving. */
    readonly leavingUids: readonly string[];
    /** The Ready pods of each workload that had an unschedulable pod, by `workloadName`. */
    readonly ready: Readonly<Record<string, number>>;
}

export interface DisruptionBudget {
    readonly namespace: string;
    readonly name: string;
    /** An empty list selects every pod of the namespace; undefined selects none. */
    readonly selector: readonly SelectorRequirement[] | undefined;
    /** undefined until the disruption controller has processed the current spec. */
    readonly status: BudgetStatus | undefined;
    /** `unhealthyPodEvictionPolicy: AlwaysAllow`. */
    readonly releasesUnhealthyPods?: true;
    readonly hasOwner?: true;
}

export interface BudgetStatus {
    readonly disruptionsAllowed: number;
    readonly currentHealthy: number;
    readonly desiredHealthy: number;
    readonly expectedPods: number;
}

export interface Claim {
    readonly uid: string;
    /** Undefined until it is bound. */
    readonly volumeName: string | undefined;
    /** It is being deleted, or a pod owns it and it will be deleted with that pod. */
    readonly isDisposable: boolean;
    readonly isOwnedByPod: boolean;
    readonly owner: WorkloadOwner | undefined;
    readonly labels: Readonly<Record<string, string>>;
    readonly requestedBytes: number;
    readonly raw: RawObject;
}

export type VolumeManager = "Pulumi" | "Helm" | "Argo CD";

export interface PersistentVolume {
    readonly name: string;
    /** In milliseconds since 1970. */
    readonly createdAt?: number;
    /** The directory or device of a `local` or `hostPath` volume. Absent for any other source. */
    readonly hostPath?: string;
    /** Required node affinity: a Node must meet all requirements of one term. The key `metadata.name` is a field. */
    readonly nodeSelectorTerms: readonly (readonly SelectorRequirement[])[];
    /** The claim that it is bound to, as `namespace/name`. */
    readonly claim?: string;
    readonly storageClass?: string;
    /** The name of its CSI driver. */
    readonly driver?: string;
    readonly isBlock?: true;
    /** Its reclaim policy is `Retain`. */
    readonly isRetained?: true;
    /** Its claim has been deleted, but not by a rule. Absent once the volume is being deleted too. */
    readonly isReleased?: true;
    /** The Node from which a rule has last moved it. */
    readonly movedFrom?: string;
    /** The static provisioner has created it for a disk that it found. */
    readonly isDiscovered?: true;
    /** The tool that applies its manifest. */
    readonly manager?: VolumeManager;
    /** Its capacity. Absent unless a new claim can bind to it. */
    readonly availableBytes?: number;
}
