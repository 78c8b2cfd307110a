/**
 * Inputs, as a program sees them. `docs/inputs.md` has the same as a table. What is written here about
 * errors is found by `check`, in a preview already, unless it says otherwise; nothing has been contacted then.
 */
import type { Input } from "@pulumi/pulumi";
import type { ClusterArgs, ConnectionArgs } from "./connection-args";
import type { K0sConfig } from "./k0s-config";

/** Version and source of the k0s binary. A change affects a running node only with `upgrade: "in-place"`. */
export interface K0sArgs {
    /** Version to install, e.g. `v1.36.3+k0s.2`. Default: the version of the controller that helps. */
    version?: Input<string>;
    /** URL that the host itself fetches the program from, https, or http together with `sha256`. Stored as a secret where it has a login or a query. Default: copied from the controller that helps. Error: together with `localPath`. */
    downloadUrl?: Input<string>;
    /** SHA-256 of the program, 64 hexadecimal digits. Error: without `downloadUrl` or `localPath`. Default: not compared. */
    sha256?: Input<string>;
    /** Path of a k0s program on the machine that runs Pulumi, absolute or from the project's folder. Error: together with `downloadUrl`. */
    localPath?: Input<string>;
    /** OCI artifact that holds the program, `registry/path:tag` or `registry/path@sha256:…`; read with `registry`. Error: together with `downloadUrl` or `localPath`. */
    ociArtifact?: Input<string>;
    /** Path of the program on the host. Default `/usr/local/bin/k0s`, which becomes `/opt/bin/k0s` on Flatcar. Error: not absolute, or inside `dataDir`. */
    installPath?: Input<string>;
}

/** Emptying a node before it is removed. */
export interface DrainArgs {
    /** False: the node is neither cordoned nor drained before it is removed. Default true. */
    enabled?: Input<boolean>;
    /** Seconds to wait for evictions, and then again for volumes to detach. Excludes the wait for other drains. Default 300. */
    timeout?: Input<number>;
    /** Seconds that a pod gets to end; -1 = what the pod itself says. Default -1. */
    gracePeriod?: Input<number>;
    /** `continue`: a drain that fails is reported and the removal goes on, as with `mkectl`. `fail`: the removal ends there. Default `continue`. */
    onFailure?: Input<"continue" | "fail">;
    /** How many nodes of the cluster drain at a time, also where other processes drain. Default 1. */
    concurrency?: Input<number>;
}

/**
 * Backups of the cluster before and after its etcd members change. By default `k0s backup` runs on the controller that
 * helps and stays there (mode 0600, the last five are kept).
 */
export interface BackupArgs {
    /** No backups. Default false. */
    skip?: Input<boolean>;
    /** Directory on the machine that runs Pulumi to stream them to, absolute or from the project's folder. Default: they stay on the controller. Error: neither `passphrase` nor `unencrypted`. */
    directory?: Input<string>;
    /** Encrypts what goes into `directory`, for the `age` tool; 12 bytes or more. Stored as a secret. */
    passphrase?: Input<string>;
    /** Writes into `directory` without encryption. A backup holds the cluster's keys. Default false. */
    unencrypted?: Input<boolean>;
}

/** The lock that keeps operations on one cluster apart. */
export interface LockArgs {
    /** Take over a lock of another stack once its holder has not renewed it for longer than it lives, instead of failing. Default false. */
    adoptStale?: Input<boolean>;
}

/** How to read from the registry of `k0s.ociArtifact`, and the certificate authority that the hosts are to trust for it. */
export interface RegistryArgs {
    /** Login name. Default: MkeConfig's, else none. Error: without `password`. */
    username?: Input<string>;
    /** Its password or token. Stored as a secret. Default: MkeConfig's, else none. Error: without `username`. */
    password?: Input<string>;
    /** Certificate of the authority that the registry's own is issued by, PEM. Default: MkeConfig's, else the system's. Error: not PEM. */
    caCertificate?: Input<string>;
}

/** For MKE 4 clusters; without effect where there is no MkeConfig. */
export interface MkeArgs {
    /** `ssh.keyPath` of the host's entry in MkeConfig: a path where mkectl runs. Default: that of another entry of the same role. */
    keyPath?: Input<string>;
    /** Restart MKE's own workloads after controllers came or went, so that they spread over all of them. Default true. */
    redistributeWorkloads?: Input<boolean>;
}

/**
 * Commands for the host's `sh`, run as root, in their order, each until it ends. They run again after an interruption, so write them so that they
 * may. What they say is in the log, without values of the program that may be secret; a command with a secret in it is
 * `pulumi.secret("…")`. Default of each: none. Error: an empty command.
 */
export interface HookArgs {
    /** Before anything is changed for a join. Where one fails, nothing is. */
    beforeAdd?: Input<readonly Input<string>[]>;
    /** Once the node is Ready. Where one fails, the next `pulumi up` runs them again. */
    afterAdd?: Input<readonly Input<string>[]>;
    /** Before anything is changed for a removal. Where one fails, nothing is. Like the next ones from the state: the program may be gone. */
    beforeRemove?: Input<readonly Input<string>[]>;
    /** Once the node has left the cluster and k0s was reset. Where one fails, the next `pulumi up` runs them again. */
    afterRemove?: Input<readonly Input<string>[]>;
}

/** A file on the host: one of the machine that runs Pulumi, or one with a content of the program. */
export interface FileArgs {
    /** Path where Pulumi runs, of a file of any size. Default: none. Error: it cannot be read; together with `content`, or neither. */
    source?: Input<string>;
    /** SHA-256 of `source`, 64 hexadecimal digits. Default: the program reads the file, once for all nodes. Error: without `source`. */
    sha256?: Input<string>;
    /** What is to be in it. Stored as a secret. Default: none. */
    content?: Input<string>;
    /** Permissions, octal: `"0644"`. Default `"0600"`. Error: a number. */
    mode?: Input<string>;
    /** Its user, a name that the host has or a number. Default `root`. */
    owner?: Input<string>;
    /** Its group, the same. Default `root`. */
    group?: Input<string>;
}

/** Limits of the waits, in seconds. */
export interface TimeoutArgs {
    /** Until the target answers by SSH. Default 300. */
    connect?: Input<number>;
    /** Until the lock of the cluster or node is ours; 0 = fail at once. Default 600. */
    lock?: Input<number>;
    /** For the k0s program to arrive on the host. Default 600. */
    binary?: Input<number>;
    /** From the start of the service to a voting etcd member. Default 300 (6 to 10 s were observed). */
    etcdJoin?: Input<number>;
    /** Until the Node is registered and Ready. Default 600. */
    ready?: Input<number>;
    /** Until the member has left etcd, and again until finalizers release the deleted Node. Default 360 (3 s were observed, 296 s for a dead host). */
    leave?: Input<number>;
    /** Until the API answers again after a change of etcd's members. Default 600. */
    api?: Input<number>;
    /** For the service to stop. Default 120. */
    stop?: Input<number>;
    /** For `k0s reset`. Default 300. */
    reset?: Input<number>;
    /** For one backup. Default 600. */
    backup?: Input<number>;
    /** Until MKE's release is Ready and its add-ons have scaled. Default 900. */
    addons?: Input<number>;
    /** For the commands of one hook together. Default 300. */
    hook?: Input<number>;
    /** For all of `files` to arrive on the host. Default 3600. */
    files?: Input<number>;
}

/** What the host must have before anything is installed; `false` turns a check off. */
export interface PreflightArgs {
    /** Whether the Linux must be one of those that MKE 4 supports and k0s runs on. Default true. */
    os?: Input<boolean>;
    /** CPUs. Default 1. */
    minCpus?: Input<number | false>;
    /** MiB of memory. Default 900. */
    minMemoryMiB?: Input<number | false>;
    /** MiB free where `dataDir` is or will be. Default 1700. */
    minDiskMiB?: Input<number | false>;
    /** Require cgroup v2 when installing k0s 1.35 or later. Default true. Error: false without `--ignore-pre-flight-checks` among `installFlags`. */
    cgroupV2?: Input<boolean>;
    /** Seconds that its clock and the API server's may differ by, as k0sctl has it. Default 30. */
    maxClockSkew?: Input<number | false>;
    /**
     * How many other workers may be NotReady when this node joins, or when this controller is removed: a count, or a percentage of the
     * cluster's workers such as `"5%"`, rounded down. Does not apply to NotReady controllers. Default 0, as in mkectl.
     */
    maxNotReadyWorkers?: Input<number | string>;
}

/** Inputs that both kinds of node have. */
export interface NodeArgs {
    /** Address or name of the machine, without user and port. The machine's identity: another host is another node. Error: two resources of a program with one host. */
    host: Input<string>;
    /** How to log in. Default: root, port 22, with the agent of the process. */
    connection?: Input<ConnectionArgs>;
    /** The cluster to join, or to leave. */
    cluster: Input<ClusterArgs>;
    /** Name of the Node: lower-case letters, digits, `-` and `.`. Default: the machine's host name in lower case. Another name is another node. */
    nodeName?: Input<string>;
    /** IP address for etcd's peers and the kubelet, or one of each family, the primary one first: `10.0.0.12,fd00::12`. Default: `host` if it is an address of the machine, else found on it. Another address is another node, unless it is a worker. */
    privateAddress?: Input<string>;
    /** Where the k0s program comes from. Default: copied from a controller, in its version. */
    k0s?: Input<K0sArgs>;
    /**
     * With `"in-place"`, a node that runs an older k0s than `k0s.version` is drained, upgraded and restarted. Requires `k0s.version`
     * and plain k0s; MKE is upgraded with mkectl. Default `"never"`.
     */
    upgrade?: Input<"never" | "in-place">;
    /** How to read from the registry. */
    registry?: Input<RegistryArgs>;
    /** k0s's data directory. Default `/var/lib/k0s`. Another directory is another node. Error: not absolute, or a directory of the system: a reset empties it. */
    dataDir?: Input<string>;
    /** kubelet's root directory. Default: an existing node's own, else MKE's, else `kubelet` in `dataDir`. Changing it replaces the node. */
    kubeletRootDir?: Input<string>;
    /** Further flags of `k0s install`, one `--name` or `--name=value` each. A change restarts k0s on the running node, controllers one at a time. Error: flags that have an input of their own. Default: none. */
    installFlags?: Input<readonly Input<string>[]>;
    /**
     * Environment variables of the k0s service, `{ HTTP_PROXY: "http://10.0.0.1:3128" }`, which what k0s starts inherits;
     * `CONTAINERD_HTTPS_PROXY` is for containerd alone. Values are stored as secrets, and only root on the host can read them. A change
     * restarts k0s on the running node, controllers one at a time. Default: none. Error: no name of a variable, or more than one line.
     */
    environment?: Input<Readonly<Record<string, Input<string>>>>;
    /**
     * Files on the host by their paths there, `{ "/etc/app/key": { content }, "/var/lib/k0s/images/bundle.tar": { source } }`. They are
     * there before k0s starts, and go with the node, or when the program names them no longer. A change does not restart k0s. Default:
     * none. Error: a path of k0s or of this package; by `pulumi up`, a file on the host that is another one and was there before.
     */
    files?: Input<Readonly<Record<string, Input<FileArgs>>>>;
    /** Labels of the Node; those that the program drops are taken off again, those of others stay. Default: none. Error: no label key or value, one that kubelet sets itself, or for a role without a Node. */
    labels?: Input<Readonly<Record<string, Input<string>>>>;
    /** Taints of the Node, `key=value:Effect` or `key:Effect`; given to it when k0s is installed, and by the API when they change; those of others stay. Default: none. */
    taints?: Input<readonly Input<string>[]>;
    /** Taints that are set when the Node registers and never restored, such as Cilium's `node.cilium.io/agent-not-ready=true:NoExecute`. Must not overlap `taints`. A change has no effect on an installed node. Default: none. */
    startupTaints?: Input<readonly Input<string>[]>;
    /** What a join waits for. Use `registered` if the program installs the CNI after the nodes: the Node need not become Ready, and other Nodes without a pod network do not block the operation. Default `ready`. */
    waitFor?: Input<"ready" | "registered">;
    /** Emptying the node before it is removed. */
    drain?: Input<DrainArgs>;
    /** Commands of your own on the host, before and after the node is added and removed; never where it is adopted. */
    hooks?: Input<HookArgs>;
    /** The lock that keeps operations apart. */
    lock?: Input<LockArgs>;
    /** For MKE 4 clusters. */
    mke?: Input<MkeArgs>;
    /** Limits of the waits. */
    timeouts?: Input<TimeoutArgs>;
    /** What the host must have. */
    preflight?: Input<PreflightArgs>;
    /**
     * What to do if a node must be removed and its host is unreachable. `"remove-from-cluster"` removes it from etcd and Kubernetes if quorum
     * permits, without resetting the machine, and lets a new node remove its dead predecessor before joining. Default `fail`.
     */
    onUnreachable?: Input<"fail" | "remove-from-cluster">;
    /**
     * A host that is already a node of this cluster: `unmarked` takes it over if nobody owns it, `takeOver` also from another owner,
     * `never` refuses. `required` is `unmarked` for hosts that have to be nodes: a new resource whose host would join is refused by
     * `pulumi up`, with nothing changed; a node that is lost later is still rebuilt. Default `unmarked`.
     */
    adopt?: Input<"unmarked" | "required" | "never" | "takeOver">;
    /** Any values; a change of them replaces the node, as in `@pulumi/command`. For machines that change behind a stable address. Default: none. */
    triggers?: Input<readonly unknown[]>;
}

/** Inputs of a controller. */
export interface MkeControllerNodeArgs extends NodeArgs {
    /** With or without a kubelet. Default `controller+worker`. Another role is another node. */
    role?: Input<"controller+worker" | "controller">;
    /** k0s configuration (`ClusterConfig`), merged over the one taken from a controller that helps. A change exchanges what changed in the node's own and restarts k0s, controllers one at a time. Default: none. */
    k0sConfig?: Input<K0sConfig | object>;
    /** Backups before and after etcd's members change. Default: on the controller that helps. */
    backup?: Input<BackupArgs>;
    /** Removal of the cluster's last controller: `fail`, or `reset`, which ends the cluster. Default `fail`. */
    onLastController?: Input<"fail" | "reset">;
    /** Removal although workers reach the API only through this controller. Default false. */
    allowStrandedWorkers?: Input<boolean>;
    /**
     * Permits the resource options `deletedWith` and `retainOnDelete`, which skip the removal and so leave a dead etcd
     * member behind unless the whole cluster goes. Default false: the constructor throws. Never sent to the provider.
     */
    allowSkippedRemoval?: boolean;
}

/** Workers of which only so many are away at a time. */
export interface PoolArgs {
    /** All nodes of the cluster that say the same are one pool, of whatever program. */
    name: Input<string>;
    /**
     * How many of the pool's nodes may be drained, restarted or away at a time, also where other processes are at work: a number, or a part
     * of the pool, `"25%"`, rounded down to 1 at least. Default 1. Error: less than one, or more than all.
     */
    maxUnavailable?: Input<number | string>;
}

/** Inputs of a worker. */
export interface MkeWorkerNodeArgs extends NodeArgs {
    /** Workers that must not all be away at once. Default: none, and the node waits for no other. */
    pool?: Input<PoolArgs>;
}
