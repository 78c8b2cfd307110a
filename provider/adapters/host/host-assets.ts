import type { SelinuxRule } from "../../model/host";
import type { NodeKind } from "../../model/inputs";
import type { Deadline } from "../../basics/deadline";
import type { RejectedCheck } from "./sysinfo";

/** Manages what a node needs besides k0s itself: configuration files and their owners, SELinux labels and services. */
export interface HostAssets {
    /** Returns the facts for each path, in order. Follows symbolic links. */
    statFiles(paths: readonly string[], deadline: Deadline): Promise<readonly FileFacts[]>;
    /** Lists files recursively. Returns an empty list if the directory does not exist. */
    listFiles(directory: string, deadline: Deadline): Promise<readonly string[]>;
    /** The same files, each with its modification time in Unix seconds. */
    listFileTimes(directory: string, deadline: Deadline): Promise<ReadonlyMap<string, number>>;
    /** Lists all files below the subdirectories whose names match a shell pattern. Follows no symlink below `directory`. */
    listTrees(directory: string, pattern: string, deadline: Deadline): Promise<readonly string[]>;
    /** Lists the images in the containerd of the running k0s. Fails if containerd is unreachable. */
    listImages(k0sPath: string, bundles: readonly string[], deadline: Deadline): Promise<HostImages>;
    /** Asks the containerd of the running k0s whether it has loaded the plugin that serves the kubelet. */
    criStatus(k0sPath: string, deadline: Deadline): Promise<CriStatus>;
    /** Creates missing directories, owned by root, parents first. */
    makeDirectories(directories: readonly Pick<FileFacts, "path" | "mode">[], deadline: Deadline): Promise<void>;
    /** Sets owner, group and mode. Fails if the host does not know a user or group name. */
    setOwnerAndMode(files: readonly PathPermissions[], deadline: Deadline): Promise<void>;
    /** Returns the user and group names that the host does not know. Numeric IDs are always accepted. */
    findUnknownAccounts(names: AccountNames, deadline: Deadline): Promise<AccountNames>;
    /** The error of `k0s install` for the first of these flags that it cannot parse. Installs nothing. */
    findFlagError(
        k0s: string,
        role: NodeKind,
        flags: readonly string[],
        deadline: Deadline,
    ): Promise<string | undefined>;
    /** The pre-flight checks of this k0s binary that the host fails. Throws if k0s reaches no verdict. */
    findRejectedChecks(k0s: string, node: SysinfoNode, deadline: Deadline): Promise<readonly RejectedCheck[]>;
    /** Has containerd parse a temporary copy of a drop-in. Undefined if it accepts the file, or cannot be run. */
    findDropInError(trial: DropInTrial, deadline: Deadline): Promise<{ readonly line?: number } | undefined>;
    /** Removes the files, then the directories that are empty, children first. Returns what could not be removed. */
    remove(files: readonly string[], directories: readonly string[], deadline: Deadline): Promise<readonly string[]>;
    /** Copies the files to a new directory in `PRESERVE_DIRECTORY`, and returns that directory. */
    keepCopies(files: readonly string[], deadline: Deadline): Promise<string>;
    /** Moves the content of `from` into `directory` and removes `obsoleteFiles`, in one step. See move-tree.sh. */
    moveTree(from: string, directory: string, obsoleteFiles: readonly string[], deadline: Deadline): Promise<void>;

    /** The locally added SELinux file context rules. Fails if `semanage` is missing. */
    selinuxRules(deadline: Deadline): Promise<readonly SelinuxRule[]>;
    /** Adds and deletes rules in one batch, then relabels the existing paths. Returns the command's output. */
    labelSelinux(change: SelinuxChange, deadline: Deadline): Promise<string>;

    /** The systemd unit files that run this binary, and their drop-ins. */
    findUnitFiles(binary: string, deadline: Deadline): Promise<readonly string[]>;
    /** Asks MKE's etcd maintenance binary. False if it is not installed. Fails if its output is not understood. */
    isDefragmenting(binary: string, deadline: Deadline): Promise<boolean>;
    /**
     * "up" enables and (re)starts the unit. "down" stops and disables it. "forget" makes systemd drop a unit whose file
     * has been deleted.
     */
    controlUnit(action: "up" | "down" | "forget", name: string, deadline: Deadline): Promise<void>;
}

export interface FileFacts {
    readonly path: string;
    readonly kind: "absent" | "file" | "directory" | "other";
    /** Permission bits; 0 if the path is absent. */
    readonly mode: number;
    /** The owner's name, or its UID if it has no name; "" if the path is absent. */
    readonly user: string;
    readonly group: string;
    /** Hexadecimal. Only for regular files. */
    readonly sha256: string | undefined;
    /** `<size in bytes> <modification time in Unix seconds>`. Only for regular files. */
    readonly sizeAndMtime?: string | undefined;
}

export function absentFileFacts(path: string): FileFacts {
    return { path, kind: "absent", mode: 0, user: "", group: "", sha256: undefined };
}

export interface SysinfoNode {
    readonly isController: boolean;
    readonly isWorker: boolean;
    readonly dataDir: string;
}

export interface DropInTrial {
    /** The path of the containerd binary. */
    readonly containerd: string;
    /** The version of the configuration that imports the drop-in. */
    readonly configVersion: number;
    readonly content: string;
}

export type CriStatus = "loaded" | "failed" | "unreachable";

export interface HostImages {
    readonly names: readonly string[];
    /** The requested image archives (`bundles`) that k0s has imported since their last modification. */
    readonly importedBundles: readonly string[];
}

export type PathPermissions = Pick<FileFacts, "path" | "mode" | "user" | "group">;

export interface AccountNames {
    readonly users: readonly string[];
    readonly groups: readonly string[];
}

export interface SelinuxChange {
    readonly add?: readonly SelinuxRule[];
    /** The path patterns of the rules to delete. */
    readonly delete?: readonly string[];
    readonly relabel: readonly string[];
}
