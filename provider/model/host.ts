import { objectOrEmpty, isStringArray } from "./raw-object";
import type { ControllerCertificates } from "./machine/certificates";
import { tryParseMemberId } from "./cluster";
import { hostnameOverride } from "./machine/flags";
import type { NodeHealth } from "./checks/health";
import type { NodeKind } from "./inputs";
import type { MaintenanceRecord } from "./rollout/maintenance";
import type { NextStartFacts } from "./machine/next-start";
import type { PodNetwork } from "./checks/pod-network";
import type { LoadedKeysRecord } from "./settings/key-change";

/** The member and cluster that an etcd database belongs to. Neither ID changes during a member's lifetime. */
export interface EtcdIds {
    readonly memberId: bigint;
    /** A restore creates a new etcd cluster ID. */
    readonly clusterId: bigint;
}

/** The current state of a file that pulumi-mke wrote to the host for the `files` input. */
export interface FileOnHost {
    /** The SHA-256 in hex. The literal string "changed" if the file's size differs, which makes hashing unnecessary. */
    readonly sum: string;
    readonly mode: number;
    /** The user's name and numeric ID. */
    readonly owner: readonly string[];
    readonly group: readonly string[];
}

/**
 * A snapshot of a host, collected over SSH by the "probe" (`adapters/host/scripts/probe.sh`). It is the input of the
 * planning functions.
 */
export interface HostFacts {
    /** The address that the host was reached at, from the `host` input. */
    readonly address: string;
    readonly machineId: string;
    /** The ID in the state, if the host has proved to be that machine with a new ID. The probe does not set it. */
    readonly formerMachineId?: string;
    /** The kernel's ID of the current boot. */
    readonly bootId?: string;
    /** cloud-init has not finished, so the host name and the mounts may still change. */
    readonly runsCloudInit?: true;
    readonly hasCloudInitFailed?: true;
    /** cloud-init has finished, and has logged only errors that it calls recoverable. */
    readonly isCloudInitDegraded?: true;
    /** Fingerprint of the SSH host key, `SHA256:…`. */
    readonly hostKey?: string;
    /** The kernel's host name, as it is (case kept). k0s lower-cases it for Node and EtcdMember names. */
    readonly hostName: string;
    /** All addresses of all interfaces but loopback, without prefix length. */
    readonly addresses: readonly string[];
    /** The public IP addresses and DNS names that the cloud reported to cloud-init. They may be outdated. */
    readonly publicAddresses?: readonly string[];
    /** The paths of the containerd drop-ins. */
    readonly dropIns?: readonly string[];
    /** The names of the manifests, such as `platform/shop.yaml`. */
    readonly manifests?: readonly string[];
    readonly os: {
        readonly id: string;
        readonly idLike: readonly string[];
        readonly name: string;
    };
    /** A GOARCH value: `amd64`, `arm64` or `arm`. */
    readonly arch: string;
    readonly cpus: number;
    readonly memoryMiB: number;
    readonly cgroupVersion: 1 | 2 | undefined;
    /** Free space where the data directory is or will be. */
    readonly diskFreeMiB: number;
    /** The host's time during the probe, in seconds since 1970. */
    readonly clock: number;
    readonly selinux: "enforcing" | "permissive" | "disabled";
    /** Set if SELinux is enabled and `semanage` or `restorecon` is not installed. */
    readonly missingSelinuxTools?: readonly string[];
    /** SELinux is enabled, and its policy lacks the types of `container-selinux`. */
    readonly lacksContainerPolicy?: true;
    readonly init: "systemd" | "openrc" | "other";
    readonly binary: K0sBinary | undefined;
    readonly units: { readonly controller: UnitFacts | undefined; readonly worker: UnitFacts | undefined };
    /** Absent if the next start of the service would read what the running k0s has read. */
    readonly nextStart?: NextStartFacts;
    readonly status: K0sStatus;
    /** What k0s may supervise besides etcd and the API server. Absent unless the host runs an API server. */
    readonly processes?: readonly SupervisedProcess[];
    /** A k0s daemon holds `/run/k0s/k0s.yaml.lock`, whatever its unit says. */
    readonly isDaemonLockHeld: boolean;
    readonly ca: CaFacts;
    readonly certificates?: ControllerCertificates;
    readonly data: DataFacts;
    /** The state of k0s's join token file. `blank`: the file exists, but holds no real token. */
    readonly tokenFile: "absent" | "blank" | "token";
    /** A controller without `--token-file` has a join token on its command line, or in `K0S_TOKEN`. */
    readonly otherTokenSource?: "argument" | "variable";
    /** A controller's unit file has `--token-file`, but the command that systemd has loaded does not. */
    readonly isTokenFlagUnloaded?: true;
    /** The server in `kubelet.conf`, if any, such as `https://10.0.0.1:6443`. */
    readonly apiServer: string | undefined;
    readonly marker: HostMarker | undefined;
    /** SHA-256 of the environment file that pulumi-mke gave the k0s service. Absent if none is in effect. */
    readonly environment?: string;
    /** The current state of the files in `marker.files`, by path. Missing files are omitted. */
    readonly files?: Readonly<Record<string, FileOnHost>>;
    /** Absent unless the host has kube-router's configuration or leftover routes. */
    readonly podNetwork?: PodNetwork;
    /** Set if k0sctl is working on the host: its lock file was touched in the last 30 s (as of k0sctl v0.32). */
    readonly k0sctlLock: { readonly holder: string; readonly ageSeconds: number } | undefined;
}

export interface SupervisedProcess {
    readonly name: string;
    /** `unhealthy`: it runs, but its health endpoint reports an error or does not respond. */
    readonly state: "running" | "unhealthy" | "exited";
    readonly ageSeconds: number;
}

export interface K0sBinary {
    readonly path: string;
    /** For example `v1.37.4+k0s.0`. Undefined if the binary did not report a version. */
    readonly version: string | undefined;
}

export interface UnitFacts {
    readonly enabled: boolean;
    /** systemd's ActiveState: active, inactive, activating, deactivating, failed. */
    readonly activeState: string;
    /** systemd's SubState, e.g. `running`, `auto-restart`. */
    readonly subState: string;
    readonly restarts: number;
    /** argv of the service, first the binary, without secret values. If its file has none, that of the running k0s. */
    readonly args: readonly string[];
}

/**
 * The response of k0s's status socket. The state is "unresponsive" if the socket does not exist or did not respond in
 * time.
 */
export type K0sStatus =
    | { readonly state: "unresponsive"; readonly reason: string }
    | {
          readonly state: "responding";
          readonly role: NodeKind;
          /** The node runs a kubelet. */
          readonly workloads: boolean;
          readonly singleNode: boolean;
          readonly version: string;
          readonly dataDir: string;
          readonly kubeletRootDir: string | undefined;
          readonly invocationId: string;
      };

export interface CaFacts {
    /** `sha256:<hex>` of the public key (SPKI) of `<data-dir>/pki/ca.crt`. */
    readonly pki: string | undefined;
    /** The fingerprint of the CA in `<data-dir>/kubelet.conf` (or `/run/k0s/kubelet/ca.crt`), in the same format. */
    readonly kubelet: string | undefined;
    /** A CA file exists but cannot be parsed as a certificate. */
    readonly unreadable: boolean;
}

export interface DataFacts {
    /** The data directory that was probed: the input `dataDir`, or the discovered one. */
    readonly dir: string;
    /** The kubelet root directory that was probed. Absent if it is the default, inside the data directory. */
    readonly kubeletRoot?: string;
    readonly exists: boolean;
    readonly pki: boolean;
    /** `<data-dir>/etcd/member/snap/db` exists, so k0s will start the existing etcd member instead of joining. */
    readonly etcdDatabase: boolean;
    /**
     * Custom etcd directories (`data-dir`, `wal-dir`) in the host's k0s.yaml, sorted. Read only if `etcdDatabase` is
     * false. Undefined if k0s.yaml exists but cannot be read.
     */
    readonly etcdDirectories: readonly string[] | undefined;
    /** `<data-dir>/etcd/member` exists. */
    readonly etcdMember: boolean;
    /** The IDs in the host's etcd data. Absent if there is no database, or if it is in a custom directory. */
    readonly etcdIds?: EtcdIds;
    readonly kubeletConf: boolean;
    /** Entries of the data directory that neither k0s nor pulumi-mke created, except `images` and `lost+found`. */
    readonly foreignEntries: readonly string[];
    /** Entries of a separate kubelet root directory that the kubelet is not known to create. */
    readonly foreignKubeletEntries: readonly string[];
}

/**
 * The "marker" is pulumi-mke's state file on a host, `/etc/pulumi-mke/node.json` (mode 0600). It records the Pulumi
 * resource that owns the node, the node's cluster and machine, what pulumi-mke has created and applied on the host, and
 * any unfinished operation. It survives `k0s reset`.
 */
export interface HostMarker {
    readonly version: 1;
    /** Identifies the Pulumi resource that manages the node, such as `acme/infra/prod/w1`. See owner.ts. */
    readonly owner: string;
    /** A unique ID from `create`, to tell this node from earlier nodes on the host. Not a join token or a secret. */
    readonly token: string;
    readonly role: NodeKind;
    readonly nodeName: string;
    /** UID of the `kube-system` namespace. */
    readonly clusterId: string;
    readonly machineId: string;
    readonly operation?: OperationRecord;
    /**
     * The `installFlags` input that was last applied to the k0s service or verified against it. Absent on an "adopted"
     * node, which already ran k0s when pulumi-mke began to manage it.
     */
    readonly flags?: readonly string[];
    /** SHA-256 of the service's environment file, if any, at the time when `flags` was recorded. */
    readonly environment?: string;
    /** The inputs at the time when `flags` was recorded. Absent in markers of release 0.9.0 and older. */
    readonly applied?: AppliedInputs;
    /**
     * On an adopted node, the names of the declared values that it has never had, such as `--debug` or `spec.api.sans`.
     * Absent if the program declares none, and in markers of release 0.11.0 and older.
     */
    readonly lacking?: readonly string[];
    /**
     * The files written for the `files` input, by path, as `<sha256> <size> <mtime>`. This saves a probe from hashing
     * unchanged files. An entry is recorded before its file is written, with an mtime of 0.
     */
    readonly files?: Readonly<Record<string, string>>;
    /** The former entries of `files`. The state still has them if the update that deleted the files did not complete. */
    readonly deletedFiles?: readonly string[];
    /** What pulumi-mke created on the host besides k0s. Each item is recorded before it is created. */
    readonly put?: CreatedOnHost;
    /** The progress of the `maintenance` input, which runs the user's commands and reboots the host. */
    readonly maintenance?: MaintenanceRecord;
    /** The node's health before a change. Kept until the node passes the same checks again (safety.md 36). */
    readonly baseline?: NodeHealth;
    /** A change has yet to be verified, and the host has its `RestorePoint`. */
    readonly hasRestorePoint?: true;
    /** Changed containerd drop-ins have yet to be checked, and the host has the old ones. */
    readonly hasSavedDropIns?: true;
    /** Fingerprints of the API server's encryption keys, from before the last change of their file. */
    readonly loadedKeys?: LoadedKeysRecord;
}

/** The inputs of the last join or reconfiguration. The state lacks them if the run was killed before Pulumi saved it. */
export interface AppliedInputs extends NodeSettings {
    /** The keys of `files`. */
    readonly paths: readonly string[];
}

export function isAppliedInputs(value: unknown): value is AppliedInputs {
    return isNodeSettings(value) && Array.isArray(objectOrEmpty(value)["paths"]);
}

/** Items that pulumi-mke created on a host, and deletes when it removes the node (safety.md 15). */
export interface CreatedOnHost {
    /** Paths of files that did not exist before. */
    readonly files: readonly string[];
    /** Directories that were created for those files. */
    readonly directories: readonly string[];
    /** Patterns of SELinux rules that were added. */
    readonly selinux: readonly string[];
    /** systemd units, e.g. `etcd-maintenance.service`. */
    readonly units: readonly string[];
}

/**
 * Describes an operation in progress, so that a later run can finish or roll back the operation (safety.md 11). The
 * record is written before the first change. It is stored in the host's marker file, and in an annotation of the Lease
 * that serves as the operation's lock.
 */
export interface OperationRecord {
    readonly id: string;
    /** "rebuild" erases the node and joins it again. */
    readonly kind: "add" | "remove" | "rebuild" | typeof RECONFIGURE | "upgrade";
    /** The Pulumi resource that runs the operation, in the format of `HostMarker.owner`. */
    readonly owner: string;
    /** The `host` input of the node that the operation changes. */
    readonly target: string;
    /** The name of the target's Node. Absent in records of older pulumi-mke releases. */
    readonly nodeName?: string;
    /** The IDs (hex) of all etcd members before the operation. Unrelated to `HostMarker.baseline`. */
    readonly baseline: readonly string[];
    /** Member ID (hex) that is to be removed. */
    readonly removing?: string;
    /** The operation removes the last controller, which destroys the cluster (safety.md 24). */
    readonly endsCluster?: boolean;
    /** For a removal, and stored only in the marker: this record has replaced that of an unfinished join. */
    readonly isJoinUnfinished?: true;
    /** For a removal, and stored only in the marker: k0s was disabled before it began, so that shows no progress. */
    readonly wasDisabled?: true;
    /**
     * The settings that interrupted joins or reconfigurations may have applied. Stored only in the marker, which only
     * root can read.
     */
    readonly settings?: readonly NodeSettings[];
    /** For a join, and stored only in the marker: the labels that its attempts may have set on the Node. */
    readonly labels?: Readonly<Record<string, string>>;
    /** For a reconfiguration or a resumed join: k0s must restart to pick up the settings. */
    readonly restart?: boolean;
    /**
     * For a reconfiguration: the settings harmed the cluster and were undone, possibly after Pulumi had stored them. The
     * first of `settings` are then the last that worked, whatever the state has.
     */
    readonly isReverted?: true;
    /** The new settings failed, and k0s runs with the old ones again. Absent in records of older releases. */
    readonly isRolledBack?: true;
    /** For an upgrade, and stored only in the marker. Absent in records of older releases. */
    readonly origin?: UpgradeOrigin;
}

/**
 * The stored `kind` of a reconfiguration, which changes the `NodeSettings` of an existing node. Despite the stored
 * word, the node keeps its data and its membership.
 */
export const RECONFIGURE = "reinstall";

/** An upgrade that also changes settings keeps its `kind` in the marker, and gains the fields of a reconfiguration. */
export function isReconfiguration(record: OperationRecord | undefined): boolean {
    return record?.kind === RECONFIGURE || (record?.kind === "upgrade" && record.settings !== undefined);
}

/** What a node ran before its upgrade began. */
export interface UpgradeOrigin {
    readonly version: string;
    /** SHA-256, by path, of the executables that k0s had extracted. Absent within a minor version, or if any of those files was missing. */
    readonly executables?: Readonly<Record<string, string>>;
}

/** The k0s settings that can change without replacing the node. */
export interface NodeSettings {
    readonly installFlags: readonly string[];
    readonly taints: readonly string[];
    readonly k0sConfig?: Readonly<Record<string, unknown>>;
    /** SHA-256 of the service's environment file, if any. The variables themselves are never recorded. */
    readonly environment?: string;
    /** Only in the marker: the entries of the service's `--labels`. */
    readonly labels?: readonly string[];
    /** Only in the marker: SHA-256 of `restartTriggers`, unless that input is empty. */
    readonly restartTriggers?: string;
}

/** The settings of a node in the Pulumi state, which also has the values of the environment variables. */
export interface StoredNodeSettings extends NodeSettings {
    readonly variables?: Readonly<Record<string, string>>;
}

const OPERATION_KINDS: readonly unknown[] = [
    "add",
    "remove",
    "rebuild",
    RECONFIGURE,
    "upgrade",
] satisfies OperationRecord["kind"][];

/**
 * Validates a stored record, which another client may have edited. A partial record is rejected, because it could
 * attribute unrelated changes to the operation.
 */
export function isOperationRecord(value: unknown): value is OperationRecord {
    const { id, kind, owner, target, nodeName = "", baseline, removing, settings = [], origin } = objectOrEmpty(value);
    const isMemberId = (entry: unknown): boolean => tryParseMemberId(entry) !== undefined;
    return (
        [id, owner, target, nodeName].every((text) => typeof text === "string") &&
        OPERATION_KINDS.includes(kind) &&
        Array.isArray(baseline) &&
        baseline.every(isMemberId) &&
        (removing === undefined || isMemberId(removing)) &&
        Array.isArray(settings) &&
        settings.every(isNodeSettings) &&
        (origin === undefined || isUpgradeOrigin(origin))
    );
}

function isUpgradeOrigin(value: unknown): value is UpgradeOrigin {
    const { version, executables } = objectOrEmpty(value);
    return (
        typeof version === "string" && (executables === undefined || Object.keys(objectOrEmpty(executables)).length > 0)
    );
}

function isNodeSettings(value: unknown): value is NodeSettings {
    const { installFlags, taints, labels = [] } = objectOrEmpty(value);
    return [installFlags, taints, labels].every(isStringArray);
}

/** The name under which k0s would register the Node: the kubelet's `--hostname-override`, or else the host name. */
export function registeredNodeName({ units, hostName }: Pick<HostFacts, "units" | "hostName">): string {
    const args = (units.controller ?? units.worker)?.args ?? [];
    return (hostnameOverride(args) ?? hostName).trim().toLowerCase();
}

/** An SELinux rule for file labels that was added on a host. */
export interface SelinuxRule {
    /** A file type, e.g. `container_file_t`. */
    readonly type: string;
    /** Regular expression for whole paths. */
    readonly pattern: string;
}

/** Absolute paths. */
export interface Directories {
    readonly dataDir: string;
    /** Undefined before k0s 1.31.8 and 1.32.1, which can neither configure nor report this directory. */
    readonly kubeletRootDir: string | undefined;
}

/**
 * How a host became this node. `adopted`: it already ran k0s. `rebuilt`: it joined after the remains of the previous
 * node were removed.
 */
export type Origin = "adopted" | "joined" | "rebuilt";

/** A host path that k0s.yaml, a flag or a component's configuration file refers to. */
export interface FileReference {
    readonly path: string;
    /** The k0s.yaml field (such as `spec.api.extraArgs.audit-policy-file`), flag or file with the reference. */
    readonly from: string;
    /**
     * `input`: read at startup. `output`: written by the component. `unknown`: not evident from the argument's name.
     * `kubelet`: read by the kubelets that use `profile`, so a controller need not have the file.
     */
    readonly use: "input" | "output" | "unknown" | "kubelet";
    /** The name of the worker profile that contains the reference. */
    readonly profile?: string;
}
