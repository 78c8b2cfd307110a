import { posix } from "node:path";

/**
 * A path that a node's configuration refers to. `from` is the setting or flag that contains the path. `use` specifies
 * whether the file is read ("input") or written ("output").
 */
interface PathReference {
    readonly path: string;
    readonly from: string;
    readonly use: "input" | "output" | "unknown";
}

export interface NodeFiles {
    /** The command line of the k0s service. */
    readonly args: readonly string[];
    /** Undefined if the configuration cannot be read. */
    readonly references: readonly PathReference[] | undefined;
    /** Files and directories that pulumi-mke created. */
    readonly created: readonly string[];
    readonly isLastController: boolean;
}

/**
 * Classifies a node's files for a reset (safety.md 15). `disposable` files are deleted with k0s. `logs` (path prefixes)
 * and `encryptionKeyFiles` (the last controller's encryption configuration) are explicitly preserved. Files in none of
 * the lists are preserved too.
 */
export function classifyFiles({ args, references, created, isLastController }: NodeFiles): {
    readonly disposable: string[];
    readonly logs: string[];
    readonly encryptionKeyFiles: string[];
} {
    // Without the configuration, any file could be the encryption key, so preserve them all.
    if (references === undefined && isLastController) return { disposable: [], logs: [], encryptionKeyFiles: [] };
    const allReferences = [...(references ?? []), ...referencesInFlags(args)].filter(
        ({ path }) => !/[\n\r]/.test(path),
    );
    const pathsMatching = (matches: (reference: PathReference) => boolean): string[] =>
        allReferences.filter(matches).map(({ path }) => path);
    const logs = pathsMatching(({ from }) => /log-(path|file)$/.test(from));
    const inputPaths = pathsMatching(({ use }) => use !== "output");
    return {
        disposable: [...created, ...inputPaths, ...logs.map((log) => posix.dirname(log))].filter(
            (path) => !logs.includes(path) && !path.endsWith(".log"),
        ),
        // Drop the extension, so that the prefix also matches rotated logs: audit.log becomes audit-<time>.log.
        logs: logs.map((log) => log.slice(0, log.length - posix.extname(log).length)),
        encryptionKeyFiles: isLastController
            ? pathsMatching(({ from }) => from.endsWith("encryption-provider-config"))
            : [],
    };
}

/** Includes flags nested in others, as in `--kubelet-extra-args=--config=/a --v=2`. */
function referencesInFlags(args: readonly string[]): PathReference[] {
    const tokens = args.flatMap((arg) => (/^[\w-]+=\/|^\//.test(arg) && !/\s-/.test(arg) ? [arg] : arg.split(/\s+/)));
    return [...tokens.join("\n").matchAll(/(-[\w-]+)[=\n]["']?(\/[^\n"']*)/g)].map(([, from = "", path = ""]) => ({
        path: posix.normalize(path),
        from,
        use: "unknown",
    }));
}
