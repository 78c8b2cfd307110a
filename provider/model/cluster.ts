import type { UpgradeRecord } from "./upgrade";

/** What one look at a cluster through one of its controllers found. */
export interface ClusterFacts {
    /** The controller that was asked. Never the target of the operation, except for the last controller. */
    readonly helper: HelperFacts;
    readonly members: readonly Member[];
    /** undefined while there is no leader. */
    readonly leaderId: bigint | undefined;
    /** etcd alarms in words, e.g. `NOSPACE on 2f3a…`. */
    readonly alarms: readonly string[];
    /** Size and quota of the helper's etcd database, in bytes. */
    readonly etcdSpace?: { readonly size: number; readonly quota: number };
    readonly etcdMembers: readonly EtcdMemberObject[];
    readonly controlNodes: readonly ControlNodeObject[];
    readonly nodes: readonly NodeObject[];
    /** When each kubelet last renewed its Lease, by the name of its Node, milliseconds since 1970. */
    readonly heartbeats: Readonly<Record<string, number>>;
    /** The API server's clock when it answered for the Nodes, milliseconds since 1970: what their ages are measured against. */
    readonly now: number;
    /** True when the `MkeConfig` CRD exists. */
    readonly mke: boolean;
    /** Set while controllers run different versions because pulumi-mke is upgrading them. */
    readonly upgrade?: UpgradeRecord;
    /** Addresses that the helper finds for the names by which workers reach the API; absent: it finds none. */
    readonly resolved?: Readonly<Record<string, readonly string[]>>;
    /** Read from the workers themselves, by Node name. Overrides the Node's annotation. */
    readonly workerServers?: Readonly<Record<string, WorkerServer>>;
    /** By Node name, the API servers in the worker ConfigMap of each Node that is a minor version behind the controllers. */
    readonly frozenServers?: Readonly<Record<string, readonly string[]>>;
    /** Unhealthy members of other controllers whose hosts respond and no longer have k0s. */
    readonly erasedMembers?: readonly bigint[];
    /** Virtual IPs of k0s's control plane load balancing; they move to another controller when their holder leaves. */
    readonly virtualAddresses?: readonly string[];
}

/** The API server that a worker's kubelet uses now. */
export interface WorkerServer {
    readonly url: string;
    /** What the URL's host name resolves to on that worker. */
    readonly addresses?: readonly string[];
}

export interface HelperFacts {
    readonly address: string;
    /** Of all interfaces, loopback left out. */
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
    /** The program its service runs. */
    readonly k0sPath: string;
    /** The service's arguments, without the program. */
    readonly args?: readonly string[];
    /** Go's name, as in HostFacts. */
    readonly arch: string;
}

/** An etcd member, from etcd itself. */
export interface Member {
    readonly id: bigint;
    /** "" for a member that was added but never started. */
    readonly name: string;
    /** Host part of each peer URL. */
    readonly peerHosts: readonly string[];
    readonly learner: boolean;
    /** Proven through that controller's own API server (safety.md 9); `unknown` where nobody asked. */
    readonly health: MemberHealth;
}

export type MemberHealth = "healthy" | "unhealthy" | "unknown";

export interface EtcdMemberObject {
    readonly name: string;
    readonly uid: string;
    readonly leave: boolean;
    /** undefined: status never written. */
    readonly memberId: bigint | undefined;
    readonly peerAddress: string | undefined;
    readonly joined: "True" | "False" | "Unknown" | undefined;
    readonly message: string;
    /** Name of the Lease that its k0s holds in `kube-node-lease`; undefined: an older k0s, which does not say. */
    readonly lease: string | undefined;
    readonly annotations: Readonly<Record<string, string>>;
}

export interface ControlNodeObject {
    readonly name: string;
    readonly uid: string;
    readonly addresses: readonly string[];
    readonly k0sVersion: string | undefined;
}

export interface NodeObject {
    readonly name: string;
    readonly uid: string;
    readonly ready: boolean;
    /** When Ready last changed, milliseconds since 1970; 0 where unknown. */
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
    readonly unschedulable: boolean;
    readonly addresses: readonly string[];
    /** `status.nodeInfo.machineID`: ties a Node to a machine. */
    readonly machineId: string;
    /** undefined where it has not said. */
    readonly kubeletPort: number | undefined;
    readonly kubeletVersion?: string;
    readonly labels: Readonly<Record<string, string>>;
    readonly annotations: Readonly<Record<string, string>>;
    readonly taints: readonly NodeTaint[];
    readonly resourceVersion: string;
}

/** As the API has it. Key and effect together are its identity. */
export interface NodeTaint {
    readonly key: string;
    readonly value?: string;
    readonly effect: string;
}

/** k0s writes member IDs as hexadecimal without leading zeros; compare them as numbers. */
export function memberIdFromHex(hex: string): bigint {
    return BigInt(`0x${hex}`);
}

/** The same of a text that nobody has checked; undefined: it is no number of 64 bits in hexadecimal. */
export function memberIdIn(text: unknown): bigint | undefined {
    return typeof text === "string" && /^[0-9a-f]{1,16}$/i.test(text) ? memberIdFromHex(text) : undefined;
}

export function memberIdToHex(id: bigint): string {
    return id.toString(16);
}
