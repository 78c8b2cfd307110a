import type { Output } from "@pulumi/pulumi";
import type {
    Adoption,
    BackupInputs,
    DirectConnection,
    DrainInputs,
    HookInputs,
    HostFile,
    K0sSource,
    LockInputs,
    MkeInputs,
    Preflight,
    RegistryInputs,
    Role,
    Timeouts,
} from "../provider/model/inputs";
import type { MaintenanceInputs } from "../provider/model/rollout/maintenance";
import type { Origin } from "../provider/model/host";
import type { NodeStatus } from "../provider/state/outputs";
import type { ClusterInputs } from "./output-types";

/**
 * Outputs common to controllers and workers: the inputs with defaults applied, and the observed state. Only
 * `pulumi up` and `pulumi refresh` update them.
 */
export interface NodeResult {
    /** IP address or host name of the machine. */
    readonly host: Output<string>;
    /**
     * The `connection` input. Secret if it contains a key or password. With `openSsh`, `user` and `port` are set only
     * if the program sets them.
     */
    readonly connection: Output<DirectConnection>;
    /**
     * The `cluster` input. Secret if it contains a key or password; use `controllers` and `clusterId` for non-secret
     * values.
     */
    readonly cluster: Output<ClusterInputs<DirectConnection>>;
    /** Role of the node: `controller+worker`, `controller` or `worker`. */
    readonly role: Output<Role>;
    /** The `privateAddress` input, if set. See `peerAddress` for the address in use. */
    readonly privateAddress: Output<string | undefined>;
    /** The `k0s` input. Secret if `downloadUrl` contains credentials or a query. */
    readonly k0s: Output<K0sSource>;
    /** The `dataDir` input, with defaults applied. */
    readonly dataDir: Output<string>;
    /** The `kubeletRootDir` input, if set. */
    readonly kubeletRootDir: Output<string | undefined>;
    /** The `installFlags` input, with defaults applied. */
    readonly installFlags: Output<readonly string[]>;
    /** The `environment` input. Secret unless empty. */
    readonly environment: Output<Readonly<Record<string, string>>>;
    /** The `files` input. Secret if any file has `content`. */
    readonly files: Output<Readonly<Record<string, HostFile>>>;
    /** The `labels` input. Excludes labels set by other clients. */
    readonly labels: Output<Readonly<Record<string, string>>>;
    /** The `annotations` input. Excludes annotations set by other clients. */
    readonly annotations: Output<Readonly<Record<string, string>> | undefined>;
    /** The `taints` input, as `key=value:Effect` or `key:Effect`. Excludes taints set by other clients. */
    readonly taints: Output<readonly string[]>;
    /** Taints that the program requests for registration only. */
    readonly startupTaints: Output<readonly string[] | undefined>;
    /** What a join waits for; undefined means `ready`. */
    readonly waitFor: Output<"ready" | "registered" | undefined>;
    /** The `preview` input; undefined means `live`. */
    readonly preview: Output<"offline" | "live" | undefined>;
    /** The `upgrade` input. */
    readonly upgrade: Output<"never" | "in-place" | undefined>;
    /** The `drain` input, with defaults applied. */
    readonly drain: Output<DrainInputs>;
    /** The `hooks` input, with defaults applied. */
    readonly hooks: Output<HookInputs>;
    /** The `backup` input. Secret if it contains a passphrase. Unused on workers. */
    readonly backup: Output<BackupInputs>;
    /** The `lock` input, with defaults applied. */
    readonly lock: Output<LockInputs>;
    /** The `mke` input, with defaults applied. */
    readonly mke: Output<MkeInputs>;
    /** The `registry` input. Secret if it contains a password. */
    readonly registry: Output<RegistryInputs>;
    /** The `timeouts` input with defaults applied, in seconds. */
    readonly timeouts: Output<Timeouts>;
    /** The `preflight` input, with defaults applied. */
    readonly preflight: Output<Preflight>;
    /** The `onUnreachable` input, with defaults applied. */
    readonly onUnreachable: Output<"fail" | "remove-from-cluster">;
    /** The `onLastController` input. Always `fail` on workers. */
    readonly onLastController: Output<"fail" | "reset">;
    /** The `adopt` input, with defaults applied. */
    readonly adopt: Output<Adoption>;
    /** The `allowStrandedWorkers` input. Always false on workers. */
    readonly allowStrandedWorkers: Output<boolean>;
    /** The `triggers` input, with defaults applied. */
    readonly triggers: Output<readonly unknown[]>;
    /** The `restartTriggers` input. */
    readonly restartTriggers: Output<readonly unknown[] | undefined>;
    /** The `maintenance` input, with defaults applied. It keeps its previous value until the node has been maintained. */
    readonly maintenance: Output<MaintenanceInputs | undefined>;
    /**
     * The owning resource, recorded on the host and the Node as `organisation/project/stack/name`. Parent types
     * precede the name, as in a URN.
     */
    readonly owner: Output<string>;
    /** Actual name of the Kubernetes Node. */
    readonly nodeName: Output<string>;
    /** The `nodeName` input, if set. */
    readonly requestedNodeName: Output<string | undefined>;
    /** UID of the cluster's `kube-system` namespace. */
    readonly clusterId: Output<string>;
    /** `sha256:<hex>` of the public key of the cluster's CA. */
    readonly caFingerprint: Output<string>;
    /** k0s version last observed on the host, e.g. `v1.37.4+k0s.0`. */
    readonly k0sVersion: Output<string>;
    /** The host's `/etc/machine-id`, used to detect a different machine at the same address. */
    readonly machineId: Output<string>;
    /**
     * Fingerprint of the SSH host key pinned at first contact, `SHA256:…`. Undefined if `connection.hostKey` is `any`.
     */
    readonly hostKey: Output<string | undefined>;
    /** IP address of the node's etcd peer or kubelet. */
    readonly peerAddress: Output<string>;
    /** Status of the node: `ready`, `joining` (the join is incomplete), `degraded` (see `drift`) or `unreachable`. */
    readonly status: Output<NodeStatus>;
    /** How the host became this node: `adopted`, `joined` or `rebuilt`. Undefined for nodes created by 0.1.0. */
    readonly origin: Output<Origin | undefined>;
    /**
     * One-sentence summary of the last check. Starts with `rebuild: ` if the next update will remove the node and join
     * it again.
     */
    readonly state: Output<string>;
    /**
     * Differences from the desired state, one sentence each. If there are any, the next `pulumi up` checks and repairs
     * the node.
     */
    readonly drift: Output<readonly string[]>;
    /** Identifier that distinguishes this node from earlier nodes on the same host. Not a secret. */
    readonly token: Output<string>;
    /** Whether pulumi-mke installed the k0s binary, and therefore deletes it with the node. */
    readonly installedBinary: Output<boolean>;
    /** Version of the stored state's schema, used for migrations. */
    readonly schemaVersion: Output<number>;
}
