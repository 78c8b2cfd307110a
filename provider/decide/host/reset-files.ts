/**
 * `k0s reset` empties the data directory and the kubelet root directory, where users may also keep their own files. So
 * pulumi-mke first moves the files that it does not recognise to a safe place (safety.md 15, lib-preserve.sh). This
 * file computes the exceptions to that rule.
 */
import { posix } from "node:path";
import type { FileReference } from "../../model/host";

export interface NodeFiles {
    /** The command line of the k0s service. */
    readonly args: readonly string[];
    /** The paths in k0s.yaml. Undefined if that file cannot be read. */
    readonly references: readonly FileReference[] | undefined;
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
    const pathsMatching = (matches: (reference: FileReference) => boolean): string[] =>
        allReferences.filter(matches).map(({ path }) => path);
    const logs = pathsMatching(({ from }) => /log-(path|file)$/.test(from));
    const inputPaths = pathsMatching(({ use }) => use !== "output");
    const logDirectories = logs.map((log) => posix.dirname(log));
    const isLog = (path: string): boolean => logs.includes(path) || path.endsWith(".log");
    return {
        disposable: [...created, ...inputPaths, ...logDirectories].filter((path) => !isLog(path)),
        // Drop the extension, so that the prefix also matches rotated logs: audit.log becomes audit-<time>.log.
        logs: logs.map((log) => log.slice(0, log.length - posix.extname(log).length)),
        encryptionKeyFiles: isLastController
            ? pathsMatching(({ from }) => from.endsWith("encryption-provider-config"))
            : [],
    };
}

/** Matches `--flag=/path`, or `--flag` with `/path` on the next line. Captures the flag and the unquoted path. */
const FLAG_WITH_PATH = /(-[\w-]+)[=\n]["']?(\/[^\n"']*)/g;

/** Finds the flags whose value is an absolute path, including nested flags: `--kubelet-extra-args=--config=/a`. */
export function referencesInFlags(args: readonly string[]): FileReference[] {
    const tokenLines = args.flatMap(splitArgument).join("\n");
    return [...tokenLines.matchAll(FLAG_WITH_PATH)].map(([, from = "", path = ""]) => ({
        path: posix.normalize(path),
        from,
        use: "unknown",
    }));
}

/** Splits an argument at whitespace, but keeps a single path with spaces (`/a b` or `name=/a b`) whole. */
function splitArgument(arg: string): string[] {
    const startsWithPath = /^[\w-]+=\/|^\//.test(arg);
    const hasFurtherFlag = /\s-/.test(arg);
    return startsWithPath && !hasFurtherFlag ? [arg] : arg.split(/\s+/);
}
