import type { UpgradeRecord } from "./versions/upgrade";
import type { WorkerGroup } from "./membership/worker-group";

/** A snapshot of a cluster's etcd and Kubernetes state, read through one of its controllers. */
export interface ClusterFacts {
    /**
     * The "helper": the controller that was queried. It is never the node being changed, unless that is the last
     * controller.
     */
    readonly helperController: HelperFacts;
    readonly members: readonly Member[];
    /** undefined while there is no leader. */
    readonly leaderId: bigint | undefined;
    /** Descriptions of the active etcd alarms, e.g. `NOSPACE on 2f3a…`. */
    readonly alarms: readonly string[];
    /** Size and quota of the helper's etcd database, in bytes. */
    readonly etcdSpace?: { readonly size: number; readonly quota: number };
    readonly etcdMembers: readonly EtcdMemberObject[];
    readonly controlNodes: readonly ControlNodeObject[];
    readonly nodes: readonly NodeObject[];
    /**
     * When each Lease in `kube-node-lease` was last renewed, by Lease name, in milliseconds since 1970. A kubelet's
     * Lease has the name of its Node. k0s's own Leases, such as each controller's `k0s-ctrl-*`, are included too.
     */
    readonly heartbeats: Readonly<Record<string, number>>;
    /**
     * Set in a large cluster if `heartbeats` covers only the Leases with these names. Every other Node is Ready and no
     * controller, and is presumed to be alive.
     */
    readonly checkedHeartbeats?: readonly string[];
    /** The API server's time when it listed the Nodes, in milliseconds since 1970. Ages are measured against it. */
    readonly now: number;
    /** Set for an operation on a node, if the cluster has workers that no stack manages. */
    readonly workerGroup?: WorkerGroup | undefined;
    /** True when the `MkeConfig` CRD exists. */
    readonly mke: boolean;
    /** Set while controllers run different versions because pulumi-mke is upgrading them. */
    readonly upgrade?: UpgradeRecord;
    /**
     * The host names that workers use for the API, as resolved on the helper. A name that does not resolve is absent.
     */
    readonly resolvedApiHosts?: Readonly<Record<string, readonly string[]>>;
    /**
     * The API server that each worker uses, by Node name, as read from the worker's host. Takes precedence over the
     * Node's `pulumi-mke/api-server` annotation.
     */
    readonly workerServers?: Readonly<Record<string, WorkerServer>>;
    /** The running workers whose API server could not be read, for a reason that may pass in a moment. */
    readonly unreadWorkers?: readonly string[];
    /**
     * For each Node that is a minor version behind the controllers, by Node name: the API servers in its worker
     * ConfigMap. The list is "frozen": only controllers of the same minor version update that ConfigMap, so new
     * controllers are never added to it.
     */
    readonly frozenServers?: Readonly<Record<string, readonly string[]>>;
    /** IDs of other controllers' unhealthy etcd members whose hosts are reachable but no longer have k0s. */
    readonly erasedMembers?: readonly bigint[];
    /** The nodes that the program keeps, but whose hosts no longer have k0s. Read only for a join, a removal or a restart. */
    readonly wipedNodes?: readonly WipedNode[] | undefined;
    /** Virtual IPs of k0s's control plane load balancing; they move to another controller when their holder leaves. */
    readonly virtualAddresses?: readonly string[];
}

export interface WipedNode {
    readonly owner: string;
    readonly host: string;
    readonly nodeName: string;
    /** Only a controller has one. */
    readonly memberId?: string | undefined;
    /** The only evidence is a changed SSH host key, which nothing has confirmed. */
    readonly hasNewHostKey?: true;
}

/** The API server that a worker's kubelet uses now. */
export interface WorkerServer {
    readonly url: string;
    /** What the URL's host name resolves to on that worker. */
    readonly addresses?: readonly string[];
}

export interface HelperFacts {
    readonly address: string;
    /** The addresses of all interfaces except loopback. */
    readonly addresses: readonly string[];
    readonly machineId: string;
    readonly nodeName: string;
    readonly memberId: bigint;
    /** UID of the `kube-system` namespace: the cluster's identity (safety.md 1). */
    readonly clusterId: string;
    /** `sha256:<hex>` of the CA's public key. */
    readonly caFingerprint: string;
    /** etcd's own cluster id: compared inside one operation, never stored. */
    readonly etcdClusterId: bigint;
    readonly k0sVersion: string;
    readonly dataDir: string;
    /** The binary that k0s runs: the service's file, or `/proc/<pid>/exe` if that file was deleted or has another version. */
    readonly k0sPath: string;
    /** The service's arguments, without the binary. */
    readonly args?: readonly string[];
    /** A GOARCH value, such as `amd64`. */
    readonly arch: string;
    /** The paths of its containerd drop-ins. Absent if it has none. */
    readonly dropIns?: readonly string[];
    /** The resource that its marker names. Absent if no stack manages it. */
    readonly owner?: string;
}

/** An etcd member, from etcd itself. */
export interface Member {
    readonly id: bigint;
    /** "" for a member that was added but never started. */
    readonly name: string;
    /** Host part of each peer URL. */
    readonly peerHosts: readonly string[];
    readonly learner: boolean;
    /** Checked through the API server on the member's own controller (safety.md 9); `unknown` if it was not checked. */
    readonly health: MemberHealth;
}

export type MemberHealth = "healthy" | "unhealthy" | "unknown";

/** k0s's EtcdMember custom resource, which mirrors an etcd member. Setting `leave` asks k0s to remove the member. */
export interface EtcdMemberObject {
    readonly name: string;
    readonly uid: string;
    readonly leave: boolean;
    /** Undefined if k0s has never written the object's status. */
    readonly memberId: bigint | undefined;
    readonly peerAddress: string | undefined;
    readonly joined: "True" | "False" | "Unknown" | undefined;
    readonly message: string;
    /** Name of the Lease that the controller's k0s holds in `kube-node-lease`. Older k0s versions do not report it. */
    readonly lease: string | undefined;
    readonly annotations: Readonly<Record<string, string>>;
}

/** k0s's ControlNode custom resource, in which each controller reports its addresses and version. */
export interface ControlNodeObject {
    readonly name: string;
    readonly uid: string;
    /** In milliseconds since 1970. */
    readonly createdAt?: number;
    readonly addresses: readonly string[];
    readonly k0sVersion: string | undefined;
}

export interface NodeObject {
    readonly name: string;
    readonly uid: string;
    readonly ready: boolean;
    /** When the Ready condition last changed, in milliseconds since 1970; 0 if unknown. */
    readonly readySince: number;
    /** When the Node registered, in milliseconds since 1970. */
    readonly createdAt?: number;
    /** It has been deleted, and a finalizer holds it. */
    readonly deleting?: true;
    /** The kubelet's own explanation. Absent if the Node is Ready, or if the kubelet has stopped reporting. */
    readonly notReadyReason?: string;
    /** Unique names from `status.volumesAttached`; absent if there are none. */
    readonly volumesAttached?: readonly string[];
    /** Absent if there are none. */
    readonly finalizers?: readonly string[];
    /** Absent until they are assigned. */
    readonly podCidrs?: readonly string[];
    /** What it offers to pods, by resource name. Absent until the kubelet has reported it. */
    readonly allocatable?: Readonly<Record<string, number>>;
    readonly unschedulable: boolean;
    /** When Kubernetes added the cordon's taint, in milliseconds since 1970. Absent until it has. */
    readonly cordonedAt?: number;
    readonly addresses: readonly string[];
    /** `status.nodeInfo.machineID`: ties a Node to a machine. */
    readonly machineId: string;
    /** `status.nodeInfo.bootID`. */
    readonly bootId?: string;
    /** Undefined if the kubelet has not reported its port. */
    readonly kubeletPort: number | undefined;
    readonly kubeletVersion?: string;
    /** `spec.providerID`, which a cloud controller sets. */
    readonly providerId?: string;
    readonly labels: Readonly<Record<string, string>>;
    /** The keys of the labels that were set with kubectl, according to `managedFields`. Absent if there are none. */
    readonly kubectlLabels?: readonly string[];
    /** The same for annotations. */
    readonly kubectlAnnotations?: readonly string[];
    readonly annotations: Readonly<Record<string, string>>;
    readonly taints: readonly NodeTaint[];
    readonly resourceVersion: string;
}

/** A taint is identified by its key and effect. */
export interface NodeTaint {
    readonly key: string;
    readonly value?: string;
    readonly effect: string;
}

/** k0s writes member IDs as hexadecimal without leading zeros; compare them as numbers. */
export function memberIdFromHex(hex: string): bigint {
    return BigInt(`0x${hex}`);
}

/** Parses an untrusted member ID. Returns undefined unless it is a 64-bit hexadecimal number. */
export function tryParseMemberId(text: unknown): bigint | undefined {
    return typeof text === "string" && /^[0-9a-f]{1,16}$/i.test(text) ? memberIdFromHex(text) : undefined;
}

export function memberIdToHex(id: bigint): string {
    return id.toString(16);
}

export function isSameTaint(a: NodeTaint, b: NodeTaint): boolean {
    return a.key === b.key && a.effect === b.effect && (a.value ?? "") === (b.value ?? "");
}

export const CORDON_TAINT = { key: "node.kubernetes.io/unschedulable", value: "", effect: "NoSchedule" } as const;
