import { InputError } from "../../basics/errors";
import { KUBELET_ENTRIES, OWN_ENTRIES, PRESERVE_DIRECTORY } from "../../model/own-entries";
import type { NodeKind } from "../../model/inputs";
import type { DirsToEmpty, InstallDirs } from "./index";
import type { ScriptVariables } from "./program";

/** The name of the service that `k0s install` creates. */
export function serviceName(role: NodeKind): string {
    return `k0s${role}`;
}

/** The directories as script variables. */
export function dirValues({ dataDir, kubeletRootDir }: InstallDirs): ScriptVariables {
    return { DATA_DIR: dataDir, KUBELET_ROOT_DIR: kubeletRootDir ?? "" };
}

/** The directories that a reset empties, and the lists that `scripts/lib-preserve.sh` reads. */
export function valuesToEmpty(dirs: DirsToEmpty, host: string): ScriptVariables {
    const { disposable = [], logs = [], keys = [], criSocket = "" } = dirs;
    return {
        ...dirValues(dirs),
        CRI_SOCKET: criSocket,
        DATA_ENTRIES: lines([...OWN_ENTRIES], host),
        KUBELET_ENTRIES: lines([...KUBELET_ENTRIES], host),
        DISPOSABLE: lines(disposable, host),
        LOGS: lines(logs, host),
        KEYS: lines(keys, host),
        PRESERVE_DIR: PRESERVE_DIRECTORY,
    };
}

/** Joins a list for a script, one item per line. Throws if an item contains a line break. */
export function lines(items: readonly string[], host: string): string {
    const broken = items.find((item) => /[\n\r]/.test(item));
    if (broken === undefined) return items.join("\n");
    throw new InputError({ stage: "preparing a command", host, what: `a line break in ${JSON.stringify(broken)}` });
}

/** Formats a file mode for a script, such as `0644`. */
export function octal(mode: number): string {
    return mode.toString(8).padStart(4, "0");
}

/** The non-empty lines of a script's output. */
export function linesOf(answer: Buffer): string[] {
    return answer
        .toString()
        .split("\n")
        .filter((line) => line !== "");
}
