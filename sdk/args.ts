/**
 * The public input types, also listed in `docs/reference.md`. Unless stated otherwise, the provider's `check` enforces
 * the constraints below during the preview, before any host is contacted.
 */
import type { Input } from "@pulumi/pulumi";
import type { ClusterArgs, ConnectionArgs } from "./connection-args";
import type { K0sConfig } from "./k0s-config";
import type {
    BackupArgs,
    DrainArgs,
    FileArgs,
    HookArgs,
    K0sArgs,
    LockArgs,
    MaintenanceArgs,
    MkeArgs,
    PreflightArgs,
    RegistryArgs,
    TimeoutArgs,
} from "./settings-args";

/** Inputs common to controllers and workers. */
export interface NodeArgs {
    /**
     * IP address or host name of the machine, without user or port. Must be unique among the program's nodes. Changing
     * it replaces the node, which drains and resets the old host.
     */
    host: Input<string>;
    /**
     * SSH settings for the host. A change never replaces the node. Default: root on port 22, using the agent at
     * `SSH_AUTH_SOCK`.
     */
    connection?: Input<ConnectionArgs>;
    /** The cluster that the node belongs to, and how to reach its controllers. A change never replaces the node. */
    cluster: Input<ClusterArgs>;
    /**
     * Name of the Kubernetes Node: at most 63 lower-case letters, digits, `-` and `.`. Renaming replaces the node,
     * which drains and resets the host. Default: the machine's host name in lower case.
     */
    nodeName?: Input<string>;
    /**
     * IP address for etcd peer traffic and the kubelet. For dual stack, list one of each family, primary first:
     * `10.0.0.12,fd00::12`. Changing a controller's address replaces the node, which drains and resets the host; a
     * worker is not replaced. Default: `host` if the machine has that address, otherwise detected.
     */
    privateAddress?: Input<string>;
    /**
     * Version and source of the k0s binary. Raising the version upgrades and restarts a running node. Default:
     * copied from an existing controller; such a worker follows the controllers' upgrades.
     */
    k0s?: Input<K0sArgs>;
    /**
     * `"never"` keeps the node's version. `"in-place"` upgrades a node that is older than `k0s.version`, which it requires, even
     * without an edit. Default: an edit that raises the version upgrades the node. MKE is upgraded only with mkectl.
     */
    upgrade?: Input<"never" | "in-place">;
    /**
     * Credentials and CA certificate of the registry that serves `k0s.ociArtifact`. Hosts are configured to trust this
     * CA for the registry. A change applies to later operations.
     */
    registry?: Input<RegistryArgs>;
    /**
     * k0s data directory. Must be absolute and not a system directory, because removing the node erases it. Changing
     * it replaces the node, which drains and resets the host. Default: an adopted node's own, otherwise
     * `/var/lib/k0s`.
     */
    dataDir?: Input<string>;
    /**
     * Root directory of the kubelet, erased when the node is removed. Changing it replaces the node, which drains and
     * resets the host. Default: an existing node's own, else MKE's, else `kubelet` in `dataDir`.
     */
    kubeletRootDir?: Input<string>;
    /**
     * Extra `k0s install` flags, each `--name` or `--name=value`. Must not include flags that have their own input,
     * such as `--data-dir`. A change restarts k0s, one controller at a time. Default: none.
     */
    installFlags?: Input<readonly Input<string>[]>;
    /**
     * Environment variables of the k0s service and its child processes, e.g. `{ HTTP_PROXY: "http://10.0.0.1:3128" }`.
     * A prefix such as `CONTAINERD_` limits a variable to that component. Names must be valid variable names and
     * values single lines. Values are stored as secrets and readable only by root on the host. A change restarts k0s,
     * one controller at a time. Default: none.
     */
    environment?: Input<Readonly<Record<string, Input<string>>>>;
    /**
     * Files to write before k0s starts, keyed by absolute path on the host, e.g. `{ "/etc/app/key": { content } }`. A
     * file is deleted when its entry or the node is removed. Paths reserved for k0s or pulumi-mke are rejected, and
     * `pulumi up` fails rather than overwrite a pre-existing file with different content. A change does not restart
     * k0s. Default: none.
     */
    files?: Input<Readonly<Record<string, Input<FileArgs>>>>;
    /**
     * Kubernetes labels of the Node. Must not include labels that the kubelet sets. Cannot be combined with the role
     * `controller`. Changes apply in place and preserve labels set by other clients. A dropped label returns to the
     * value that the Node had before it was declared, if any. Default: none.
     */
    labels?: Input<Readonly<Record<string, Input<string>>>>;
    /**
     * Kubernetes annotations of the Node. Must not start with `pulumi-mke/`. Cannot be combined with the role
     * `controller`. Changes apply in place and preserve annotations set by other clients. A dropped annotation returns
     * to the value that the Node had before it was declared, if any. Default: none.
     */
    annotations?: Input<Readonly<Record<string, Input<string>>>>;
    /**
     * Taints of the Node, each `key=value:Effect` or `key:Effect`. Cannot be combined with the role `controller`.
     * Changes apply without a restart and preserve taints set by other clients. Default: none.
     */
    taints?: Input<readonly Input<string>[]>;
    /** Taints that are set when the Node registers and never restored, such as Cilium's `node.cilium.io/agent-not-ready=true:NoExecute`. Must not overlap `taints`. A change has no effect on an installed node. Default: none. */
    startupTaints?: Input<readonly Input<string>[]>;
    /** What a join or restart waits for: `ready` includes the balancer, kube-proxy and CNI pods that k0s runs on the node. Use `registered` if the program installs the CNI after the nodes: the Node need not become Ready, and other Nodes without a pod network do not block the operation. Default `ready`. */
    waitFor?: Input<"ready" | "registered">;
    /**
     * With `live`, a preview also checks the planned change on the host and in the cluster, without writing to them, and fails if
     * `pulumi up` is certain to refuse it. `PULUMI_MKE_PREVIEW` takes precedence. Default `live`.
     */
    preview?: Input<"offline" | "live">;
    /** How the node is drained before a removal, an upgrade or maintenance. A change applies to later operations. */
    drain?: Input<DrainArgs>;
    /**
     * Commands to run on the host before and after the node joins or is removed. Neither adoption nor a change of this
     * input runs them. Default: none.
     */
    hooks?: Input<HookArgs>;
    /** Settings of the lock that prevents conflicting operations on a cluster. A change applies to later operations. */
    lock?: Input<LockArgs>;
    /** MKE 4 settings, ignored if the cluster has no MkeConfig. A change applies to later operations. */
    mke?: Input<MkeArgs>;
    /** Timeouts in seconds. A change applies to later operations. */
    timeouts?: Input<TimeoutArgs>;
    /** Requirements that are checked before anything is installed. A change applies to later operations. */
    preflight?: Input<PreflightArgs>;
    /**
     * What to do if a node must be removed and its host is unreachable. `"remove-from-cluster"` removes it from etcd and Kubernetes if quorum
     * permits, without resetting the machine, and lets a new node remove its dead predecessor before joining. Default `fail`.
     */
    onUnreachable?: Input<"fail" | "remove-from-cluster">;
    /**
     * What to do if the host is already a node of this cluster. `unmarked` adopts it if no other resource owns it,
     * `takeOver` adopts it even from another owner, and `never` fails. `required` is like `unmarked`, but a new
     * resource fails without changes if its host is not a node yet; a node that is lost later is still rebuilt.
     * Default `unmarked`.
     */
    adopt?: Input<"unmarked" | "required" | "never" | "takeOver">;
    /**
     * Arbitrary values, such as the instance ID of a machine that is replaced behind a stable address. Changing any
     * value replaces the node, which drains and resets the host. Adding the input or removing it replaces nothing.
     * Default: none.
     */
    triggers?: Input<readonly unknown[]>;
    /**
     * Arbitrary values, such as a date. Setting or changing them restarts k0s without a drain, which renews a controller's certificates.
     * Controllers restart one at a time, and workers within `maxUnavailable` (default 1). With one or two controllers, the API is down
     * during each restart. Removing the input restarts nothing. Default: none.
     */
    restartTriggers?: Input<readonly unknown[]>;
    /**
     * Setting or changing its `id` drains the node, runs commands on its host and may reboot it. Controllers go one at a time, and
     * workers within `maxUnavailable` (default 1). It does nothing on a node that is being created or adopted. Default: none.
     */
    maintenance?: Input<MaintenanceArgs>;
}

/** Inputs of a controller. */
export interface MkeControllerNodeArgs extends NodeArgs {
    /**
     * Role of the controller: `controller+worker` also runs a kubelet, `controller` does not. Changing it replaces the
     * node, which drains and resets the host. Default `controller+worker`.
     */
    role?: Input<"controller+worker" | "controller">;
    /**
     * k0s `ClusterConfig`, merged over an existing controller's configuration at installation. A change restarts k0s,
     * one controller at a time. Dropping a field restores its earlier value, and `null` removes it. Default: none.
     */
    k0sConfig?: Input<K0sConfig | object>;
    /**
     * Cluster backups before and after each etcd membership change. A change applies to later operations. By default,
     * `k0s backup` runs on an existing controller, which keeps the last five archives (mode 0600).
     */
    backup?: Input<BackupArgs>;
    /**
     * What to do when removing the cluster's last controller: `fail` refuses, `reset` destroys the cluster and its
     * data. Default `fail`.
     */
    onLastController?: Input<"fail" | "reset">;
    /**
     * Allow removing this controller even if workers, a DaemonSet or the external address depend on it alone and will
     * lose access to the Kubernetes API. Default false.
     */
    allowStrandedWorkers?: Input<boolean>;
    /**
     * Allow the resource options `deletedWith` and `retainOnDelete`. They skip the removal, which leaves a dead etcd
     * member unless the whole cluster is destroyed. Not stored in state. Default false: the constructor throws if
     * either option is set.
     */
    allowSkippedRemoval?: boolean;
}

/** A group of workers with a limit on how many may be unavailable at once. */
export interface PoolArgs {
    /** Name of the pool. All workers of the cluster with this name form one pool, across stacks. */
    name: Input<string>;
    /**
     * Maximum number of the pool's nodes that may be draining, restarting or unavailable at once, across stacks. Must
     * be a count of at least 1, or a percentage from `"1%"` to `"100%"` (rounded down, minimum 1). Default 1.
     */
    maxUnavailable?: Input<number | string>;
}

/** Inputs of a worker. */
export interface MkeWorkerNodeArgs extends NodeArgs {
    /**
     * The worker's pool, which limits how many workers are drained or restarted at once. A change applies in place.
     * Default: none.
     */
    pool?: Input<PoolArgs>;
}
