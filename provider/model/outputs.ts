import type { Directories, Origin } from "./host";

/**
 * `joining`: the add pipeline did not reach its end. `degraded`: the last look found drift. `unreachable`: the last look
 * could not reach the host, or nobody answered.
 */
export type NodeStatus = "joining" | "ready" | "degraded" | "unreachable";

/** What was found or made; nothing in it changes by itself, so that a second refresh finds nothing. */
export interface FoundOutputs {
    /** Name of the Node, EtcdMember and ControlNode. */
    readonly nodeName: string;
    readonly status: NodeStatus;
    /** Absent where an earlier version of this package made it. */
    readonly origin?: Origin | undefined;
    /** What the last look found, in a sentence; `rebuild: …` where an update would remove the node and add it again. */
    readonly state: string;
    /** What differs from what it should be, a sentence each; empty when ready. */
    readonly drift: readonly string[];
    /** Made by each `create`, written to host and Node; not a secret (safety.md 6). */
    readonly token: string;
    /** True where we put the k0s binary there, so that removal takes it away again. */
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
    /** Fingerprint of the SSH key that the machine showed first, `SHA256:…`; absent where `connection.hostKey` is `any`. */
    readonly hostKey?: string | undefined;
    /** API server a worker joined through, e.g. `https://10.0.0.1:6443`. */
    readonly apiServer?: string | undefined;
    /** The controller that an unfinished join went through. It may be the node's predecessor, which the program no longer lists. */
    readonly helperHost?: string | undefined;
    /** What its k0s was last seen to run with, where that is not what the program says; naming just that is an update. */
    readonly directories?: Directories | undefined;
}

/** What the state records about a node. A new resource has only a token, and a dead node only what the cluster remembers of it. */
export type KnownNode = Partial<FoundOutputs>;
