/**
 * `k0s reset` empties the data directory and the kubelet root directory, where users may also keep their own files. So
 * pulumi-mke first moves the files that it does not recognise to a safe place (safety.md 15, lib-preserve.sh). This
 * file computes the exceptions to that rule.
 */
import { posix } from "node:path";

/** A path that a node's configuration refers to. */
interface PathReference {
    readonly path: string;
    /** The name of the setting or flag that contains the path. */
    readonly from: string;
    /** Whether the node reads the file ("input") or writes it ("output"). */
    readonly use: "input" | "output" | "unknown";
}

export interface NodeFiles {
    /** The command line of the k0s service. */
    readonly args: readonly string[];
    /** The paths in k0s.yaml. Undefined if that file cannot be read. */
    readonly references: readonly PathReference[] | undefined;
    /** Files and directories that pulumi-mke created. */
    readonly created: readonly string[];
    readonly isLastController: boolean;
}

export function classifyFiles({ args, references, created, isLastController }: NodeFiles): {
    /** Paths that need not be saved. Listing a directory does not make the files inside it disposable. */
    readonly disposable: string[];
    /** Path prefixes of log files. Logs are saved even from subdirectories that belong to k0s. */
    readonly logs: string[];
    /** The API server's encryption configuration, if no other controller has a copy. Saved even if `disposable`. */
    readonly encryptionKeyFiles: string[];
} {
    // Without the configuration, any file could be the encryption key, so preserve them all.
    if (references === undefined && isLastController) return { disposable: [], logs: [], encryptionKeyFiles: [] };
    // The reset script receives one path per line, so skip paths that contain a line break.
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

/** Finds the flags whose value is an absolute path, including nested flags: `--kubelet-extra-args=--config=/a`. */
function referencesInFlags(args: readonly string[]): PathReference[] {
    // Split each argument at whitespace, unless it is a single path (`/a b` or `name=/a b`) with no flag after it.
    const tokens = args.flatMap((arg) => (/^[\w-]+=\/|^\//.test(arg) && !/\s-/.test(arg) ? [arg] : arg.split(/\s+/)));
    // Match `--flag=/path`, or `--flag` with `/path` as the next token.
    return [...tokens.join("\n").matchAll(/(-[\w-]+)[=\n]["']?(\/[^\n"']*)/g)].map(([, from = "", path = ""]) => ({
        path: posix.normalize(path),
        from,
        use: "unknown",
    }));
}
