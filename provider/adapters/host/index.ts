import type { Duplex, Readable } from "node:stream";
import type { Deadline } from "../../basics/deadline";
import type { HostFacts, HostMarker } from "../../model/host";
import type { Listener } from "../../model/kubelet-start";
import type { NodeKind } from "../../model/inputs";
import type { HttpProxy } from "../../model/proxy";
import type { BackupManifest } from "../../model/restore";
import type { HostMaterial, OwnedPath } from "./material";
import type { MachineIdentity } from "./machine";
import type { ResetReport } from "./reset-report";

/**
 * One host, over SSH, to look at. It decides nothing. Every method runs one POSIX sh program of the fixed vocabulary in
 * `scripts/`, as root, sent on stdin with its values, so that no value is seen in a process list.
 *
 * One of these is for one operation: the machine that answers first is the only one it ever talks to (address, host key,
 * machine id); another one is an OtherMachineError.
 */
export interface HostView {
    readonly address: string;
    /** The connection that was used last is gone: what was built on it is of no use any more. */
    readonly isLost: boolean;
    /** For somebody who will come back to it: its connection stays until that is given back, however long it is not used. */
    keep(): () => void;
    /** To change it, if it is that machine: each program that changes something looks again before it does. */
    onMachine(machine: MachineIdentity): Host;
    /** `SHA256:…` of the key the host presented. */
    hostKeyFingerprint(deadline: Deadline): Promise<string>;
    /** The key known from before binds it no more: that is of a machine whose node is dead. */
    forgetKey(): void;

    /** All facts in one round trip. */
    probe(paths: ProbePaths, deadline: Deadline): Promise<HostFacts>;

    /** undefined: no such file. Fails on anything else. At most 4 MiB. */
    readFile(path: string, deadline: Deadline): Promise<Buffer | undefined>;
    exists(path: string, deadline: Deadline): Promise<boolean>;
    /** Streams a file off the host (the k0s binary). */
    openFile(path: string, deadline: Deadline): Promise<{ readonly size: number; readonly content: Readable }>;
    /** `<path> version`, trimmed; undefined when there is no such program or it does not run. */
    k0sVersion(path: string, deadline: Deadline): Promise<string | undefined>;
    sha256(path: string, deadline: Deadline): Promise<string | undefined>;
    /** `systemctl is-active`, `is-enabled` and friends of one unit without the rest of the probe: undefined = no unit. */
    serviceState(
        role: NodeKind,
        deadline: Deadline,
    ): Promise<{ active: string; sub: string; restarts: number } | undefined>;
    /** Last lines of the service's journal, without lines that look like secrets. */
    journal(role: NodeKind, lines: number, deadline: Deadline): Promise<string>;

    /** Opens a TCP connection from the host: `127.0.0.1:2379` on a controller, or another host's port. */
    connect(host: string, port: number, deadline: Deadline): Promise<Duplex>;
    /** Can the host reach that port? A refusal counts as reachable: the packet arrived and came back (safety.md 16). */
    reach(host: string, port: number, deadline: Deadline): Promise<"open" | "refused" | "blocked">;
    /** The TCP sockets that listen on the host, on any address. */
    listeners(deadline: Deadline): Promise<readonly Listener[]>;
    /** Addresses of these names as this host sees them; names that it cannot resolve are left out. */
    resolve(names: readonly string[], deadline: Deadline): Promise<ReadonlyMap<string, readonly string[]>>;
}

/** The same, bound to the machine that a decision was made on. It does what it is told; on another machine, nothing. */
export interface Host extends HostView {
    readonly material: HostMaterial;

    /** Writes atomically, creating parent directories (0755). The content may be secret. */
    writeFile(path: string, content: string | Buffer, mode: number, deadline: Deadline): Promise<void>;
    /** Renames a file within its file system, atomically replacing `to`. */
    moveFile(from: string, to: string, deadline: Deadline): Promise<void>;
    /** Removes files (not directories); missing ones are fine. */
    removeFiles(paths: readonly string[], deadline: Deadline): Promise<void>;

    /** Replaces the marker that was decided on, and no other one (safety.md 6). */
    writeMarker(marker: HostMarker, deadline: Deadline): Promise<void>;
    removeMarker(deadline: Deadline): Promise<void>;

    /**
     * Streams a file onto the host: to a temporary name beside it (0600), checks its size and sha256 (hex), gives it owner and mode,
     * renames. Its directory exists. `isNew`: fails where something has that name by now. Answers size and time of writing, seconds
     * since 1970, as the probe compares them.
     */
    putFile(
        file: OwnedPath & { readonly isNew: boolean },
        content: Readable,
        expected: ExpectedContent,
        deadline: Deadline,
    ): Promise<string>;
    /** The same with an executable (0755), for root. */
    putExecutable(path: string, content: Readable, expected: ExpectedContent, deadline: Deadline): Promise<void>;
    /** The host fetches it itself (curl or wget), checks sha256 (hex) if given, 0755, renames. Retries transient failures. */
    downloadExecutable(
        url: string,
        path: string,
        sha256: string | undefined,
        deadline: Deadline,
        proxy?: HttpProxy,
    ): Promise<void>;
    /** Renames `staged` to `path`, and keeps the replaced binary as `previous` unless that exists. */
    swapExecutable(path: string, staged: string, previous: string, deadline: Deadline): Promise<void>;

    /** `k0s token create`: the token (secret) and the id to invalidate it by. */
    createJoinToken(
        request: TokenRequest,
        deadline: Deadline,
    ): Promise<{ readonly token: string; readonly id: string }>;
    invalidateJoinToken(k0sPath: string, dataDir: string, id: string, deadline: Deadline): Promise<void>;

    /** `k0s install controller|worker <flags>`; fails if the unit exists. `flags` hold no secrets. */
    installService(k0sPath: string, role: NodeKind, flags: readonly string[], deadline: Deadline): Promise<void>;
    /** Runs the program's own shell text as root. Returns "busy" instead while another such command is running. */
    runCommand(command: string, deadline: Deadline): Promise<CommandResult | "busy">;
    /** Whether the operating system asks for a reboot; undefined if it has no tool that tells. */
    isRebootRequired(deadline: Deadline): Promise<boolean | undefined>;
    /** Starts a reboot, which may close the connection before this returns. */
    reboot(deadline: Deadline): Promise<void>;
    /**
     * Through systemctl or rc-service. `stop` also waits until the daemon is gone; all are fine when already so. `end` stops a
     * controller whose member has left etcd: within seconds, because its API server is not waited for.
     */
    service(action: ServiceAction, role: NodeKind, deadline: Deadline): Promise<void>;
    /** Makes the kubelet restart every pod of that CNI network with a new address, and removes `gateways` from kube-router's bridge. */
    releasePodAddresses(network: string, gateways: readonly string[], deadline: Deadline): Promise<void>;
    /** Rejects new connections from other hosts for that many seconds; 0 ends that. Returns false if the host has no iptables. */
    rejectConnections(rule: PortRule, seconds: number, deadline: Deadline): Promise<boolean>;
    /** Deletes kube-router's routes to these CIDRs. */
    deletePodRoutes(cidrs: readonly string[], deadline: Deadline): Promise<void>;

    /**
     * `k0s backup` on this controller, with the files that it leaves out: one archive (0600) in a directory (0700), that
     * `k0s restore` takes. What killed backups left in the directory is removed first. Fails on too little free space.
     */
    backUp(request: BackupRequest, deadline: Deadline): Promise<BackupArchive>;
    /** `k0s restore` into a data directory without etcd data, which appears last. Removes the archive's directory. */
    restore(request: RestoreRequest, deadline: Deadline): Promise<void>;
    /** Removes a stopped controller's service, and moves its etcd data to a new directory below `keepIn`. Returns that, if there was data. */
    fence(dataDir: string, keepIn: string, deadline: Deadline): Promise<string | undefined>;

    /** Changes nothing: reports which files a reset would preserve, and whether it could. */
    checkReset(dirs: DirsToEmpty, deadline: Deadline): Promise<ResetReport>;
    /**
     * Stops the containers, unmounts everything below the resolved directories, preserves files, and only then runs `k0s reset`.
     * Does not throw if `k0s reset` fails: the caller decides.
     */
    reset(k0sPath: string, dirs: DirsToEmpty, deadline: Deadline): Promise<ResetAnswer>;
    /** With the same precautions, removes what k0s and pulumi-mke left. */
    cleanUp(dirs: DirsToEmpty, k0sPath: string, deadline: Deadline): Promise<CleanUpAnswer>;
}

export interface ExpectedContent {
    readonly size?: number;
    readonly sha256?: string;
}

/** `reread`: the service's definition was changed; what runs goes on as it is. */
export type ServiceAction = "start" | "stop" | "end" | "restart" | "enable" | "disable" | "reread";

export interface ProbePaths {
    readonly dataDir: string;
    /** Where the k0s binary is or will be. */
    readonly k0sPath: string;
    readonly kubeletRootDir?: string;
}

export interface InstallDirs {
    readonly dataDir: string;
    readonly kubeletRootDir?: string;
}

export interface DirsToEmpty extends InstallDirs {
    /** Files that are deleted with k0s. Listing a directory does not include its content. */
    readonly disposable?: readonly string[];
    /** Path prefixes of logs to preserve. */
    readonly logs?: readonly string[];
    /** Files to preserve even if they are disposable or in a directory of k0s. */
    readonly keys?: readonly string[];
    /** The node's `--cri-socket`, if it has its own container runtime. */
    readonly criSocket?: string;
}

/** Exit code and output of `k0s reset`; absent if the report blocked it. */
export interface ResetAnswer extends ResetReport {
    readonly exitCode?: number;
    readonly output?: string;
}

export interface CleanUpAnswer extends ResetReport {
    /** Paths that could not be removed, each with the reason. */
    readonly left: readonly string[];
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
    /** `<node>-<before|after>-<add|remove>`; the host puts its time (UTC) in front. */
    readonly name: string;
    /** Archives that stay in the directory, this one included. 0: this one has another name there, to be fetched and removed. */
    readonly keep: number;
    /** Path of an archive that stays in addition to those. */
    readonly spare?: string | undefined;
    /** Files that k0s.yaml refers to: their absolute paths. */
    readonly files: readonly string[];
    /** Lists the image bundles with their checksums instead of archiving them, if the host supports mount namespaces. */
    readonly omitBundles?: boolean;
    readonly manifest?: BackupManifest;
}

export interface RestoreRequest {
    readonly k0sPath: string;
    readonly dataDir: string;
    /** Path on the host. */
    readonly archive: string;
}

export interface BackupArchive {
    readonly path: string;
    /** Bytes. */
    readonly size: number;
    /** Hexadecimal. */
    readonly sha256: string;
    /** Of `files`, those that are no files on the host. */
    readonly without: readonly string[];
}

/** Locked while a hook or a maintenance command runs. */
export const COMMAND_LOCK = "/run/pulumi-mke-command.lock";

export interface CommandResult {
    readonly exitCode: number;
    /** The last lines, without those that look like secrets. */
    readonly output: string;
}

export interface PortRule {
    readonly ports: readonly number[];
    readonly dataDir: string;
}
