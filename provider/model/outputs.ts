import type { Drift } from "./drift";
import type { Directories, Origin } from "./host";

/**
 * `joining`: the join has not completed. `degraded`: the last check found drift. `unreachable`: the last check could
 * not reach the host, or got no response.
 */
export type NodeStatus = "joining" | "ready" | "degraded" | "unreachable";

/** The observed state of a node. It has no volatile values, so refreshing an unchanged node shows no diff. */
export interface ObservedOutputs {
    /** Name of the Node, EtcdMember and ControlNode. */
    readonly nodeName: string;
    readonly status: NodeStatus;
    /** Whether the node was adopted, joined or rebuilt. Absent for nodes created by pulumi-mke 0.1.0. */
    readonly origin?: Origin | undefined;
    /** A one-sentence summary of the last check, for display. */
    readonly state: string;
    /** Differences from the desired state, stored as one sentence each. Empty if the status is `ready`. */
    readonly drift: readonly Drift[];
    /**
     * Drift that only an administrator can repair. It causes no update and holds nothing back, so the node counts as
     * `ready`. The state stores it as part of `drift`, with the status `degraded`.
     */
    readonly reported?: readonly Drift[] | undefined;
    /**
     * An ID that each `create` generates and writes to the host and the Node to prove ownership. Not a secret
     * (safety.md 6).
     */
    readonly token: string;
    /** pulumi-mke installed the k0s binary, and so deletes it when it removes the node. */
    readonly installedBinary: boolean;
    /** UID of the `kube-system` namespace. */
    readonly clusterId?: string | undefined;
    /** `sha256:<hex>` of the CA's public key. */
    readonly caFingerprint?: string | undefined;
    /** etcd member ID, hexadecimal without leading zeros; controllers only. */
    readonly memberId?: string | undefined;
    /** Address of its etcd peer (controllers) or kubelet. */
    readonly peerAddress?: string | undefined;
    readonly k0sVersion?: string | undefined;
    readonly machineId?: string | undefined;
    /** Fingerprint of the SSH host key at first contact, `SHA256:…`. Absent if `connection.hostKey` is `any`. */
    readonly hostKey?: string | undefined;
    /** API server a worker joined through, e.g. `https://10.0.0.1:6443`. */
    readonly apiServer?: string | undefined;
    /**
     * The controller through which an unfinished join accessed the cluster. It is stored because it may be the
     * controller that this node replaces, which the program no longer lists.
     */
    readonly helperHost?: string | undefined;
    /**
     * The directories that k0s actually uses, if they differ from the inputs. Correcting the inputs to these values
     * updates the node instead of replacing it.
     */
    readonly directories?: Directories | undefined;
}

/**
 * What is known about a node, normally from the Pulumi state. For a new resource only `token` is set. For a dead node,
 * only the values that are recorded in the cluster are set.
 */
export type KnownNode = Partial<ObservedOutputs>;
