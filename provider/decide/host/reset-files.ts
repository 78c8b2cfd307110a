import { posix } from "node:path";

/** A path in a node's configuration, and the setting that names it. */
interface Reference {
    readonly path: string;
    readonly from: string;
    readonly use: "input" | "output" | "unknown";
}

export interface NodeFiles {
    /** The command line of the k0s service. */
    readonly args: readonly string[];
    /** Undefined if the configuration cannot be read. */
    readonly references: readonly Reference[] | undefined;
    /** Files and directories that pulumi-mke created. */
    readonly created: readonly string[];
    readonly isLastController: boolean;
}

/** Which files a reset deletes with k0s and which it saves explicitly. Files in none of the lists are preserved (safety.md 15). */
export function classifyFiles({ args, references, created, isLastController }: NodeFiles): {
    readonly disposable: string[];
    readonly logs: string[];
    readonly keys: string[];
} {
    // Without the configuration, any file could be the encryption key, so preserve them all.
    if (references === undefined && isLastController) return { disposable: [], logs: [], keys: [] };
    const all = [...(references ?? []), ...referencesInFlags(args)].filter(({ path }) => !/[\n\r]/.test(path));
    const paths = (matches: (one: Reference) => boolean): string[] => all.filter(matches).map(({ path }) => path);
    const logs = paths(({ from }) => /log-(path|file)$/.test(from));
    const inputs = paths(({ use }) => use !== "output");
    return {
        disposable: [...created, ...inputs, ...logs.map((log) => posix.dirname(log))].filter(
            (path) => !logs.includes(path) && !path.endsWith(".log"),
        ),
        // audit.log is rotated to audit-<time>.log.
        logs: logs.map((log) => log.slice(0, log.length - posix.extname(log).length)),
        keys: isLastController ? paths(({ from }) => from.endsWith("encryption-provider-config")) : [],
    };
}

/** Includes flags nested in others, as in `--kubelet-extra-args=--config=/a --v=2`. */
function referencesInFlags(args: readonly string[]): Reference[] {
    const words = args.flatMap((arg) => (/^[\w-]+=\/|^\//.test(arg) && !/\s-/.test(arg) ? [arg] : arg.split(/\s+/)));
    return [...words.join("\n").matchAll(/(-[\w-]+)[=\n]["']?(\/[^\n"']*)/g)].map(([, from = "", path = ""]) => ({
        path: posix.normalize(path),
        from,
        use: "unknown",
    }));
}
