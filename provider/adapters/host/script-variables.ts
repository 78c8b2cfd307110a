import { InputError } from "../../basics/errors";
import { KUBELET_ENTRIES, K0S_DATA_DIR_ENTRIES, PRESERVE_DIRECTORY } from "../../model/machine/directory-entries";
import type { NodeKind } from "../../model/inputs";
import type { DirsToEmpty, InstallDirs } from "./index";
import type { ScriptVariables } from "./script-protocol";

/** The name of the service that `k0s install` creates. */
export function serviceName(role: NodeKind): string {
    return `k0s${role}`;
}

/** The directories as script variables. */
export function directoryVariables({ dataDir, kubeletRootDir }: InstallDirs): ScriptVariables {
    return { DATA_DIR: dataDir, KUBELET_ROOT_DIR: kubeletRootDir ?? "" };
}

/**
 * The variables for a reset, which empties the directories of k0s and the kubelet. `scripts/lib-preserve.sh` first
 * saves logs, encryption keys and unrecognised files to `PRESERVE_DIR`.
 */
export function resetScriptVariables(dirs: DirsToEmpty, host: string): ScriptVariables {
    const { disposable = [], logs = [], encryptionKeyFiles = [], manifests = [], criSocket = "" } = dirs;
    return {
        ...directoryVariables(dirs),
        CRI_SOCKET: criSocket,
        // The next three lists name what may be deleted: the entries that k0s and the kubelet create, and extra files.
        DATA_ENTRIES: joinLines([...K0S_DATA_DIR_ENTRIES], host),
        KUBELET_ENTRIES: joinLines([...KUBELET_ENTRIES], host),
        DISPOSABLE: joinLines(disposable, host),
        LOGS: joinLines(logs, host),
        KEYS: joinLines([...encryptionKeyFiles, ...manifests], host),
        PRESERVE_DIR: PRESERVE_DIRECTORY,
        ...(dirs.etcdData !== undefined && { ETCD_DATA: dirs.etcdData }),
    };
}

/** Joins a list for a script, one item per line. Throws an error that names `host` if an item has a line break. */
export function joinLines(items: readonly string[], host: string): string {
    const multilineItem = items.find((item) => /[\n\r]/.test(item));
    if (multilineItem === undefined) return items.join("\n");
    throw new InputError({
        stage: "preparing a command",
        host,
        what: `a line break in ${JSON.stringify(multilineItem)}`,
    });
}

/** Formats a file mode for a script, such as `0644`. */
export function formatMode(mode: number): string {
    return mode.toString(8).padStart(4, "0");
}

/** The non-empty lines of a script's output. */
export function splitOutputLines(output: Buffer): string[] {
    return output
        .toString()
        .split("\n")
        .filter((line) => line !== "");
}
