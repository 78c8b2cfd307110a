import type { WorkerToken } from "../../model/membership/worker-group";
import type { Deadline } from "../../basics/deadline";
import type { ControlNodeObject, EtcdMemberObject, NodeObject, NodeTaint } from "../../model/cluster";
import type {
    MkeConfigObject,
    MkeReleaseObject,
    NodePlanObject,
    PatchOperation,
    AutopilotPlanObject,
    WorkloadObject,
} from "../../model/mke";
import type { ObjectId, StackObject } from "../../model/machine/manifest-files";
import type { RawObject } from "../../model/raw-object";
import type { VolumeAttachment } from "../../model/drains/attachments";
import type { BalancedService } from "../../model/drains/balanced-service";
import type { SelectorRequirement } from "../../model/drains/selector";
import type { PodEvent, PullPod, PullSpec, WaitingContainer } from "../../model/drains/pod-start";
import type { ChartObject, ReleaseId, ReleaseRevision } from "../../model/settings/helm";
import type {
    DaemonSet,
    HostNetworkPod,
    SystemPod,
    Toleration,
    ClusterDns,
    SystemRollout,
} from "../../model/checks/system-pods";
import type { WorkerConfig } from "../../model/settings/worker-config";
import type {
    Claim,
    DisruptionBudget,
    GracePeriod,
    ObjectName,
    OwnerObject,
    PersistentVolume,
    WorkloadOwner,
    WorkloadPod,
} from "../../model/drains/workloads";

export type { BudgetStatus, DisruptionBudget } from "../../model/drains/workloads";

/** The objects per page of a list. Parsing many large Nodes at once would block the event loop. */
export const PAGE_SIZE = 100;

/** One controller's Kubernetes API, reached over SSH with its admin certificate. */
export interface Kube {
    /** UID of the `kube-system` namespace. */
    clusterId(): Promise<string>;
    /** The annotations of the `kube-system` namespace, which last as long as the cluster. */
    clusterAnnotations(): Promise<Readonly<Record<string, string>>>;
    /** `null` removes a key. */
    annotateCluster(annotations: Annotations): Promise<void>;
    /** True if the API server's health endpoint at `path` reports success. */
    isReady(path: "/readyz" | "/readyz/etcd"): Promise<boolean>;
    /** The names of the checks that `/readyz` reports as failed, such as `kms-providers`. */
    failingReadyChecks(): Promise<string[]>;
    /**
     * Fails if the API server cannot decrypt the Secret. Discards the content, and succeeds if the Secret is missing.
     */
    requireReadableSecret(namespace: string, name: string): Promise<void>;
    /** True if the Secret of the join token with this ID exists. */
    hasBootstrapToken(id: string): Promise<boolean>;
    /** Changes when that token expires. `undefined` means never. */
    setBootstrapTokenExpiry(id: string, expiresAt: string | undefined): Promise<void>;
    workerTokens(): Promise<readonly WorkerToken[]>;
    /**
     * The API server's time in epoch milliseconds, accurate to a second: its latest `Date` header plus the time elapsed
     * since. Object ages are measured against it (safety.md 22). Throws an ApiError if no response has had that header.
     * It can step in both directions, so measure a wait with a `Deadline` instead.
     */
    now(): number;

    nodes(): Promise<readonly NodeObject[]>;
    node(name: string): Promise<NodeObject | undefined>;
    /** Does nothing if the Node is missing or has another UID. */
    deleteNode(name: string, uid: string): Promise<void>;
    /** Sets `spec.unschedulable` and the annotations in one patch. */
    setUnschedulable(name: string, unschedulable: boolean, annotations: Annotations): Promise<void>;
    /** `null` removes a key. */
    annotateNode(name: string, annotations: Annotations): Promise<void>;
    labelNode(name: string, labels: Annotations, annotations?: Annotations): Promise<void>;
    /** Replaces all taints. Returns false if the resourceVersion has changed. */
    taintNode(
        name: string,
        taints: readonly NodeTaint[],
        resourceVersion: string,
        annotations?: Annotations,
    ): Promise<boolean>;

    podsOn(nodeName: string): Promise<readonly PodObject[]>;
    /** Uses the Eviction API, which respects disruption budgets. */
    evict(pod: PodObject, gracePeriodSeconds: number | undefined): Promise<EvictionResult>;
    /** Bypasses disruption budgets. Does nothing if the pod is missing or has another UID. */
    deletePod(pod: ObjectName & { readonly uid: string }, gracePeriodSeconds: number | undefined): Promise<void>;
    /** Lists across all namespaces. */
    disruptionBudgets(): Promise<readonly DisruptionBudget[]>;
    readonly storage: KubeStorage;
    readonly system: KubeSystem;
    readonly helm: KubeHelm;
    readonly workloads: KubeWorkloads;
    readonly podStarts: KubePodStarts;

    /** The `ClusterConfig` object of k0s's dynamic configuration, unparsed; undefined if it does not exist. */
    dynamicConfig(): Promise<unknown>;
    /** Fails with code 409 if the object's resourceVersion has changed. */
    replaceDynamicConfig(object: RawObject): Promise<void>;

    etcdMembers(): Promise<readonly EtcdMemberObject[]>;
    /** Sets `spec.leave` and the annotations in one patch. Fails if the UID has changed. */
    patchEtcdMember(name: string, uid: string, change: EtcdMemberPatch): Promise<void>;
    deleteEtcdMember(name: string, uid: string): Promise<void>;

    controlNodes(): Promise<readonly ControlNodeObject[]>;
    deleteControlNode(name: string, uid: string): Promise<void>;
    /** True when the CRD `mkeconfigs.mke.mirantis.com` exists. */
    hasMke(): Promise<boolean>;
    readonly mke: MkeKube;

    lease(namespace: string, name: string): Promise<LeaseObject | undefined>;
    leases(namespace: string, labelSelector?: string): Promise<readonly LeaseObject[]>;
    /** Creates a Lease as a dry run. It acts as the scheduler, because no authorizer applies to the admin. */
    testWrite(): Promise<void>;
    /** True if the API server reports that it has yet to load the objects that it caches, such as roles. */
    isFillingCaches(): Promise<boolean>;
    /** Returns undefined if the Lease already exists. */
    createLease(lease: NewLease): Promise<LeaseObject | undefined>;
    /** Returns undefined if the Lease has been modified or deleted. */
    replaceLease(lease: LeaseObject): Promise<LeaseObject | undefined>;
    /** Returns false if the given resourceVersion has changed. A missing Lease counts as deleted. */
    deleteLease(namespace: string, name: string, resourceVersion?: string): Promise<boolean>;

    readonly certificates: KubeCertificates;

    close(): void;
}

/** Helm releases, and the Chart objects of k0s's configuration. */
export interface KubeHelm {
    /** Oldest first. Empty if the release does not exist. */
    history(release: ReleaseId): Promise<readonly ReleaseRevision[]>;
    /** Undefined if k0s's Helm component has never run. */
    charts(): Promise<readonly ChartObject[] | undefined>;
    /** Creates an empty object, which k0s fills in when it applies the chart. */
    createProtected(release: ReleaseId, clusterId: string): Promise<void>;
    protect(chart: ChartObject, clusterId: string): Promise<void>;
    unprotect(chart: ChartObject): Promise<void>;
    empty(chart: ChartObject): Promise<void>;
    deleteKeepingRelease(chart: ChartObject): Promise<void>;
}

/** System pods: those in `kube-system`, and those of any DaemonSet. */
export interface KubeSystem {
    podsOn(nodeName: string): Promise<readonly SystemPod[]>;
    /** Omits the pods that have ended. */
    hostNetworkPodsOn(nodeName: string): Promise<readonly HostNetworkPod[]>;
    /** The pods in `kube-system`, by Node name. */
    podsByNode(): Promise<ReadonlyMap<string, readonly SystemPod[]>>;
    /** The pods in `kube-system` whose label `k8s-app` has this value. */
    podsOfApp(app: string): Promise<readonly SystemPod[]>;
    /** Creates a pause pod that tests the Node's pod network. Does nothing if a pod of that name exists. */
    createProbePod(name: string, nodeName: string, image: string): Promise<void>;
    annotatePod(name: string, annotations: Annotations): Promise<void>;
    /** Succeeds if the pod is missing. `gracePeriodSeconds` defaults to the pod's own grace period. */
    deletePod(name: string, gracePeriodSeconds?: number): Promise<void>;
    daemonSets(): Promise<readonly DaemonSet[]>;
    /** The Deployments, DaemonSets and Helm charts that k0s applies. */
    rollouts(): Promise<readonly SystemRollout[]>;
    /** The objects of all stacks that k0s could prune. Sends a request for every kind of object. */
    stackObjects(): Promise<readonly StackObject[]>;
    /** Those of the objects that exist, with or without a stack. One that the API server fails to look up is included. */
    findObjects(objects: readonly ObjectId[]): Promise<readonly StackObject[]>;
    /** Undefined if the cluster has no Service `kube-dns`. */
    dns(): Promise<ClusterDns | undefined>;
}

/** pulumi-mke never detaches a volume. */
export interface KubeStorage {
    attachments(): Promise<readonly VolumeAttachment[]>;
    /** How many volumes each CSI driver can attach, by the names of the Node and the driver. */
    attachLimits(): Promise<ReadonlyMap<string, ReadonlyMap<string, number | undefined>>>;
    claim(claim: ObjectName): Promise<Claim | undefined>;
    /** Does nothing if the claim is missing or has another UID. */
    deleteClaim(claim: ObjectName & { readonly uid: string }): Promise<void>;
    volumes(): Promise<readonly PersistentVolume[]>;
    /** Does nothing if a claim of that name exists. */
    createClaim(namespace: string, manifest: RawObject): Promise<void>;
    /** Does nothing if the claim is missing. */
    annotateClaim(claim: ObjectName, annotations: Annotations): Promise<void>;
    /** Does nothing if the volume is missing. */
    annotateVolume(name: string, annotations: Annotations): Promise<void>;
    volume(name: string): Promise<(PersistentVolume & { readonly raw: RawObject }) | undefined>;
    /** Does nothing if a volume of that name exists. */
    createVolume(manifest: RawObject): Promise<void>;
    /** Deletes a PersistentVolume even if it is bound, and keeps its data. Does nothing if it is missing. */
    deleteVolumeObject(name: string): Promise<void>;
    /** Undefined if the storage class does not exist. */
    provisionerOf(storageClass: string): Promise<string | undefined>;
}

/** Read-only. */
export interface KubeWorkloads {
    podsOn(nodeName: string): Promise<readonly WorkloadPod[]>;
    podsInNamespace(namespace: string, selector: readonly SelectorRequirement[]): Promise<readonly WorkloadPod[]>;
    allPods(): Promise<readonly WorkloadPod[]>;
    /** The pods that have no Node yet. Default: in all namespaces. */
    unscheduledPods(namespace?: string): Promise<readonly WorkloadPod[]>;
    /** Reads an owner of any kind. Undefined if the API server cannot tell whether it exists. */
    findOwner(owner: WorkloadOwner): Promise<OwnerObject | undefined>;
    /** The owner of an owner, as `findOwner` or a list has last shown it. Undefined if it has none, or cannot be read. */
    controllerOf(owner: WorkloadOwner): Promise<WorkloadOwner | undefined>;
    /** The StatefulSets in the namespace that `controller` owns. */
    statefulSetsOf(controller: WorkloadOwner): Promise<readonly WorkloadOwner[]>;
    balancedServices(): Promise<readonly BalancedService[]>;
    /** The handler of each RuntimeClass, by name. */
    runtimeHandlers(): Promise<ReadonlyMap<string, string>>;
    /** True if a pod or a claim matches. Without a namespace, all are searched. */
    hasMatch(namespace: string | undefined, selector: readonly SelectorRequirement[]): Promise<boolean>;
}

/** What a kubelet needs in order to start a pod, and what it reports meanwhile. */
export interface KubePodStarts {
    /** Undefined if the pod is missing. */
    pullSpecOf(pod: ObjectName): Promise<PullSpec | undefined>;
    /** The pod's replacement, as admission would store it. Undefined if the owner's template is unknown. Throws a rejection. */
    dryRunNextPod(pod: Pick<WorkloadPod, "owner">): Promise<PullSpec | undefined>;
    /** The image names in the Node's status. By default, a kubelet lists only its 50 largest images. */
    imagesOn(nodeName: string): Promise<readonly string[]>;
    /** Returns false if admission has altered the pod's containers. */
    createPullPod(pod: PullPod, options: { readonly isDryRun: boolean }): Promise<boolean>;
    /** Includes init containers. Undefined if the pod is missing or has finished. */
    waitingContainersOf(pod: ObjectName): Promise<readonly WaitingContainer[] | undefined>;
    /** The API server reads all events of the namespace for this. */
    eventsOf(pod: ObjectName & { readonly uid?: string }): Promise<readonly PodEvent[]>;
}

export interface KubeCertificates {
    /**
     * Generates a private key, and has the cluster sign a client certificate for it, like
     * `kubectl certificate approve`.
     */
    issue(subject: CertificateSubject, deadline: Deadline): Promise<ClientCertificate>;
}

export interface CertificateSubject {
    readonly user: string;
    readonly groups: readonly string[];
    /** The requested lifetime. The signer may shorten it (`--cluster-signing-duration`, a year by default). */
    readonly lifetimeSeconds: number;
}

/** PEM. */
export interface ClientCertificate {
    readonly cert: string;
    readonly key: string;
}

/** `null` removes a key. */
export type Annotations = Readonly<Record<string, string | null>>;

export interface EtcdMemberPatch {
    readonly leave?: boolean;
    readonly annotations?: Annotations;
}

/**
 * The result of an eviction. `gone`: the pod is missing or has another UID. `blocked`: a disruption budget forbids it
 * for now (429). `failed`: a retry may succeed, for example after an admission webhook has timed out or denied the
 * request.
 */
export type EvictionResult = "accepted" | "gone" | { readonly blocked: string } | { readonly failed: string };

export interface PodObject {
    readonly namespace: string;
    readonly name: string;
    readonly uid: string;
    readonly phase: string;
    /** Kind of the controlling owner, e.g. `DaemonSet`; undefined for a bare pod. */
    readonly ownerKind: string | undefined;
    readonly ownerUid?: string;
    /** The scheduler may place the pod on a cordoned Node. */
    readonly toleratesCordon?: true;
    readonly tolerations?: readonly Toleration[];
    /** Names of its PersistentVolumeClaims; absent if there are none. */
    readonly claims?: readonly string[];
    /** Absent if it has none. */
    readonly labels?: Readonly<Record<string, string>>;
    readonly ready?: true;
    /** Static pods, mirrored by the kubelet (annotation `kubernetes.io/config.mirror`). */
    readonly mirror: boolean;
    readonly deleting: boolean;
    /** Absent unless the pod is terminating. */
    readonly gracePeriod?: GracePeriod;
    readonly finalizers: readonly string[];
}

export interface NewLease {
    readonly namespace: string;
    readonly name: string;
    readonly holder: string;
    readonly durationSeconds: number;
    readonly labels: Readonly<Record<string, string>>;
    readonly annotations: Readonly<Record<string, string>>;
}

export interface LeaseObject extends NewLease {
    readonly uid: string;
    readonly resourceVersion: string;
    /** RFC 3339 with microseconds. `replaceLease` sets it to the current time. */
    readonly renewTime: string;
    readonly acquireTime: string;
}

/** Access to MKE's objects, and to those that affect k0s upgrades. */
export interface MkeKube {
    /** The cluster's MkeConfig, if it has one. */
    config(): Promise<MkeConfigObject | undefined>;
    /** Returns false if the resourceVersion has changed. A webhook's rejection is thrown with its message. */
    patchConfig(resourceVersion: string, operations: readonly PatchOperation[]): Promise<boolean>;
    releases(): Promise<readonly MkeReleaseObject[]>;
    /** Deployments and StatefulSets of a namespace. */
    workloads(namespace: string): Promise<readonly WorkloadObject[]>;
    /** Restarts the workload as `kubectl rollout restart` does. `restartedAt` is an RFC 3339 timestamp. */
    restart(workload: WorkloadObject, restartedAt: string): Promise<void>;
    /** undefined unless k0s has published this worker profile for that minor version. */
    workerConfig(profile: string, k0sVersion: string): Promise<WorkerConfig | undefined>;
    /** Plans of k0s's autopilot. */
    plans(): Promise<readonly AutopilotPlanObject[]>;
    /** Plans of system-upgrade-controller (`upgrade.cattle.io`). */
    nodePlans(): Promise<readonly NodePlanObject[]>;
    /**
     * The decoded content of a `kubernetes.io/dockerconfigjson` Secret in namespace `mke`, if it exists. Never log it.
     */
    dockerConfig(secretName: string): Promise<string | undefined>;
}
