import type { Duplex, Readable } from "node:stream";
import type { Deadline } from "../../basics/deadline";
import type { HostFacts, HostMarker } from "../../model/host";
import type { Listener } from "../../model/checks/kubelet-start";
import type { NodeKind } from "../../model/inputs";
import type { HttpProxy } from "../../model/options/proxy";
import type { RawObject } from "../../model/raw-object";
import type { StoredFile } from "../../model/recovery/backups";
import type { BackupManifest } from "../../model/recovery/restore";
import type { HostAssets, PathPermissions } from "./host-assets";
import type { HostVolumes } from "./host-volumes";
import type { MachineIdentity } from "./machine-guard";
import type { ResetReport } from "./reset-report";
import type { ExpectedContent } from "./root-shell";
import type { ProbedFacts, ProbeScope } from "./probe";

/**
 * Read-only access to one host over SSH. Commands are POSIX sh scripts from `scripts/`, run as root. Each is sent on
 * stdin with its variables, so that no value appears in a process list.
 *
 * A view belongs to one operation, and is pinned to the first machine that responds (address, host key and machine ID).
 * Reaching a different machine throws an OtherMachineError.
 */
export interface HostView {
    readonly address: string;
    /** The last connection has closed, so clients that were tunnelled through it no longer work. */
    readonly isDisconnected: boolean;
    /** Keeps the connection open while it is idle, until the returned function is called. */
    keepOpen(): () => void;
    /** Returns a writable `Host`. Every script that changes it first verifies that it is running on `machine`. */
    bindToMachine(machine: MachineIdentity): Host;
    /** `SHA256:…` of the key the host presented. */
    hostKeyFingerprint(deadline: Deadline): Promise<string>;
    /** Drops the pinned host key. Called when the node is dead and a different machine now has its address. */
    forgetHostKey(): void;

    /** Inspects the operating system and the k0s installation in one round trip. The default scope is "all". */
    probe<S extends ProbeScope = "all">(paths: ProbePaths, deadline: Deadline, scope?: S): Promise<ProbedFacts[S]>;
    /** The probe's `status` alone, for polling: the whole probe takes CPU time from a k0s that is starting. */
    k0sStatus(paths: ProbePaths, deadline: Deadline): Promise<HostFacts["status"]>;

    /** Reads a file of up to 4 MiB. Returns undefined if it does not exist, and throws on any other failure. */
    readFile(path: string, deadline: Deadline): Promise<Buffer | undefined>;
    exists(path: string, deadline: Deadline): Promise<boolean>;
    /** Streams a file off the host (the k0s binary). */
    openFile(path: string, deadline: Deadline): Promise<{ readonly size: number; readonly content: Readable }>;
    /** The trimmed output of `<path> version`. Undefined if the binary is missing or does not run. */
    k0sVersion(path: string, deadline: Deadline): Promise<string | undefined>;
    /** The output of `<path> version --json`, such as `{ k0s, containerd }`. Empty if the binary prints none. */
    k0sComponents(path: string, deadline: Deadline): Promise<RawObject>;
    sha256(path: string, deadline: Deadline): Promise<string | undefined>;
    /**
     * The state of the k0s service, without a full probe. `active` and `sub` use the values of systemd's ActiveState
     * and SubState. Undefined if the service is not installed.
     */
    serviceState(
        role: NodeKind,
        deadline: Deadline,
    ): Promise<{ active: string; sub: string; restarts: number } | undefined>;
    /** Last lines of the service's journal, without lines that look like secrets. */
    journal(role: NodeKind, lines: number, deadline: Deadline): Promise<string>;

    /** Opens a TCP connection from the host: `127.0.0.1:2379` on a controller, or another host's port. */
    connect(host: string, port: number, deadline: Deadline): Promise<Duplex>;
    /**
     * Tests a TCP port from the host. "refused" still shows that the network path works in both directions (safety.md
     * 16).
     */
    probePort(host: string, port: number, deadline: Deadline): Promise<"open" | "refused" | "blocked">;
    /** The TCP sockets that listen on the host, on any address. */
    listeners(deadline: Deadline): Promise<readonly Listener[]>;
    /** Addresses of these names as this host sees them; names that it cannot resolve are left out. */
    resolve(names: readonly string[], deadline: Deadline): Promise<ReadonlyMap<string, readonly string[]>>;
}

/** Write access to the machine that an operation was planned for. On any other machine, changes fail without effect. */
export interface Host extends HostView {
    /** Manages what a node needs besides k0s, such as configuration files, their owners and SELinux labels. */
    readonly assets: HostAssets;
    readonly volumes: HostVolumes;

    /** Writes atomically, creating parent directories (0755). The content may be secret. */
    writeFile(path: string, content: string | Buffer, mode: number, deadline: Deadline): Promise<void>;
    /** Renames a file within its file system, atomically replacing `to`. */
    moveFile(from: string, to: string, deadline: Deadline): Promise<void>;
    /** Removes files (not directories); missing ones are fine. */
    removeFiles(paths: readonly string[], deadline: Deadline): Promise<void>;

    /**
     * Replaces the host's marker. Fails if another client has replaced the marker since this operation was planned
     * (safety.md 6).
     */
    writeMarker(marker: HostMarker, deadline: Deadline): Promise<void>;
    removeMarker(deadline: Deadline): Promise<void>;

    /**
     * Uploads to a temporary file (0600) in the destination's directory, which must exist. Then verifies size and
     * SHA-256, sets owner and mode, and renames the file to `file.path`. With `isNew`, fails instead of overwriting an
     * existing file. Returns `<size> <mtime>`.
     */
    putFile(
        file: PathPermissions & { readonly isNew: boolean },
        content: Readable,
        expected: ExpectedContent,
        deadline: Deadline,
    ): Promise<string>;
    /** `putFile` for an executable that root owns (0755). */
    putExecutable(path: string, content: Readable, expected: ExpectedContent, deadline: Deadline): Promise<void>;
    /**
     * Downloads on the host with curl or wget, verifies `sha256` if given, and renames the file into place (0755).
     * Retries transient failures.
     */
    downloadExecutable(
        url: string,
        path: string,
        sha256: string | undefined,
        deadline: Deadline,
        proxy?: HttpProxy,
    ): Promise<void>;
    /**
     * Renames `staged` to `path`, and keeps the replaced binary as `previous`. An existing `previous` is not
     * overwritten, because after a failed upgrade it is the last binary that worked.
     */
    swapExecutable(path: string, staged: string, previous: string, deadline: Deadline): Promise<void>;
    /** Makes `path` the executable that process `pid` runs, even if that was deleted. Never replaces another file. */
    restoreExecutable(path: string, pid: number, deadline: Deadline): Promise<void>;

    /** `k0s token create`: the token (secret) and the id to invalidate it by. */
    createJoinToken(
        request: TokenRequest,
        deadline: Deadline,
    ): Promise<{ readonly token: string; readonly id: string }>;
    invalidateJoinToken(k0sPath: string, dataDir: string, id: string, deadline: Deadline): Promise<void>;

    /** `k0s install controller|worker <flags>`; fails if the unit exists. `flags` hold no secrets. */
    installService(k0sPath: string, role: NodeKind, flags: readonly string[], deadline: Deadline): Promise<void>;
    /** Runs a user-supplied shell command as root. Returns "busy" instead while another such command is running. */
    runCommand(
        command: string,
        deadline: Deadline,
        environment?: Readonly<Record<string, string>>,
    ): Promise<CommandResult | "busy">;
    /** Whether the operating system requires a reboot. Undefined if no supported tool can determine that. */
    isRebootRequired(deadline: Deadline): Promise<boolean | undefined>;
    /** Starts a reboot, which may close the connection before this returns. */
    reboot(deadline: Deadline): Promise<void>;
    /** Controls the k0s service with systemctl or rc-service. Succeeds if the service already has the desired state. */
    service(action: ServiceAction, role: NodeKind, deadline: Deadline): Promise<void>;
    /** Stops all pods' containers without a kubelet. Fails unless none runs afterwards. k0s must be stopped. */
    stopPods(dirs: InstallDirs, podUids: readonly string[], graceSeconds: number, deadline: Deadline): Promise<void>;
    /**
     * Moves the pods off an outdated pod CIDR. Kills the sandbox of every pod in the CNI network named `network`, so
     * that the kubelet restarts the pod with a new address. Then removes the outdated addresses in `gateways` from
     * kube-router's bridge.
     */
    releasePodAddresses(network: string, gateways: readonly string[], deadline: Deadline): Promise<void>;
    /**
     * Rejects new connections from other hosts to the rule's ports for `seconds`; 0 accepts them again. Returns false
     * if the host has no iptables.
     */
    rejectConnections(rule: PortRule, seconds: number, deadline: Deadline): Promise<boolean>;
    /** Deletes kube-router's routes to these CIDRs. */
    deletePodRoutes(cidrs: readonly string[], deadline: Deadline): Promise<void>;

    /**
     * Runs `k0s backup` and adds the files that it omits. The result is one archive (0600, in a 0700 directory) that
     * `k0s restore` accepts. First removes the leftovers of killed backups. Fails if free space is insufficient.
     */
    backUp(request: BackupRequest, deadline: Deadline): Promise<BackupArchive>;
    /**
     * Runs `k0s restore` into a data directory without etcd data. The etcd data is put in place last. Removes the
     * archive's directory.
     */
    restore(request: RestoreRequest, deadline: Deadline): Promise<void>;
    /**
     * Keeps a stopped controller from serving its old etcd data again. Removes the k0s service, and moves the etcd data
     * to a new directory below `preserveDir`. Returns the new directory, or undefined if there was no data.
     */
    fence(dataDir: string, preserveDir: string, deadline: Deadline): Promise<string | undefined>;

    /** A dry run of `reset`. Reports which files would be saved, and whether saving them is possible. */
    checkReset(dirs: DirsToEmpty, deadline: Deadline): Promise<ResetReport>;
    /**
     * Erases the host's k0s data with `k0s reset`. First stops the containers, unmounts everything below `dirs`, and
     * saves the files that must survive to another directory. A failure of `k0s reset` is returned, not thrown.
     */
    reset(k0sPath: string, dirs: DirsToEmpty, deadline: Deadline): Promise<ResetResult>;
    /** Removes the leftovers of k0s and pulumi-mke, with the same precautions as `reset`. */
    cleanUp(dirs: DirsToEmpty, k0sPath: string, deadline: Deadline): Promise<CleanUpResult>;
}

/**
 * - `stop` waits until k0s has exited.
 * - `end` is a faster `stop` for a controller that has left etcd. The API server of such a controller hangs, so `end`
 *   kills the API server.
 * - `reread` reloads the service's definition without restarting the service.
 */
export type ServiceAction = "start" | "stop" | "end" | "restart" | "enable" | "disable" | "reread";

export interface ProbePaths extends InstallDirs {
    /** Where the k0s binary is or will be. */
    readonly k0sPath: string;
}

export interface InstallDirs {
    readonly dataDir: string;
    readonly kubeletRootDir?: string;
}

/** The directories that a reset empties, and which files in them it may delete or must first save elsewhere. */
export interface DirsToEmpty extends InstallDirs {
    /** Paths that may be deleted without being saved. A directory's path does not cover the files inside it. */
    readonly disposable?: readonly string[];
    /** Path prefixes of logs to preserve. */
    readonly logs?: readonly string[];
    /** Encryption key files, which are preserved even if they are disposable or in a directory of k0s. */
    readonly encryptionKeyFiles?: readonly string[];
    /** Manifests, which are preserved like the keys. */
    readonly manifests?: readonly string[];
    /** For `checkReset`: etcd's data, which `fence` will move to the preserved files. */
    readonly etcdData?: string | undefined;
    /** The node's `--cri-socket`, if it has its own container runtime. */
    readonly criSocket?: string;
}

/**
 * Exit code and output of `k0s reset`; absent if it did not run, because a mount remained or files could not be saved.
 */
export interface ResetResult extends ResetReport {
    readonly exitCode?: number;
    readonly output?: string;
}

export interface CleanUpResult extends ResetReport {
    /** Paths that could not be removed, each with the reason. */
    readonly leftovers: readonly string[];
}

export interface TokenRequest {
    readonly k0sPath: string;
    readonly dataDir: string;
    readonly role: NodeKind;
    readonly expirySeconds: number;
}

export interface BackupRequest {
    readonly k0sPath: string;
    readonly dataDir: string;
    readonly directory: string;
    /** `<node>-<before|after>-<add|remove>`. The host prefixes its UTC time. */
    readonly name: string;
    /**
     * How many archives to retain, including this one. With 0, the archive gets a temporary name, for the caller to
     * fetch and remove.
     */
    readonly keep: number;
    /** The path of an archive to retain in addition to `keep`. */
    readonly protectedArchive?: string | undefined;
    /** Files that k0s.yaml refers to: their absolute paths. */
    readonly files: readonly string[];
    /**
     * What to do with the container image bundles (`<dataDir>/images`). `omit` records only their checksums. `copy`
     * also stores each as `<directory>/bundles/<sha256>.tar`. `include` is the default, and the only choice on a host
     * without mount namespaces, which are needed to hide the bundles from `k0s backup`.
     */
    readonly bundles?: "include" | "omit" | "copy";
    /**
     * SHA-256 checksums of the image bundles for an upcoming upgrade. These bundles are neither included nor copied,
     * because a restore of the old version does not need them.
     */
    readonly newBundles?: readonly string[] | undefined;
    /** The cluster's identity and k0s version, which the archive stores as `pulumi-mke/manifest.json`. */
    readonly manifest?: BackupManifest;
}

export interface RestoreRequest {
    readonly k0sPath: string;
    readonly dataDir: string;
    /** Path on the host. */
    readonly archive: string;
}

export interface BackupArchive extends StoredFile {
    /** The copies of image bundles beside the archive. */
    readonly bundles: readonly StoredFile[];
    /** The requested `files` that are missing on the host or are not regular files. */
    readonly missingFiles: readonly string[];
}

/** Locked while a hook or a maintenance command runs. */
export const COMMAND_LOCK_PATH = "/run/pulumi-mke-command.lock";

export interface CommandResult {
    readonly exitCode: number;
    /** The last lines, without those that look like secrets. */
    readonly output: string;
}

export interface PortRule {
    readonly ports: readonly number[];
    /** k0s's data directory, whose `bin` provides iptables if the host lacks it. */
    readonly dataDir: string;
}
