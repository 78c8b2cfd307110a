/** Simulates `lib-preserve.sh`, which saves files before a reset, on a file system without links or mounts. */
import type { SimHost } from "../model/host";
import { filesBelow } from "./files";
import { joinLines, type ScriptArguments, type ScriptHandler } from "./handler";

/** Reports the paths that a reset would save, and whether saving them is impossible. */
export const checkReset: ScriptHandler = (host, args) => {
    const report = pathsToPreserve(host, args).map((path) => `preserved\t${path}`);
    const preserveDir = args.get("PRESERVE_DIR");
    const keepsEtcdData = "ETCD_DATA" in args.all && host.files.exists(args.get("ETCD_DATA"));
    if ((report.length > 0 || keepsEtcdData) && host.files.isFile(preserveDir))
        report.push(`unpreservable\t${preserveDir} is not a directory`);
    return report;
};

/**
 * Moves the files below `PRESERVE_DIR` and returns the report. Keys are only copied, so that k0s can still start if the
 * reset is interrupted.
 */
export function preserveFiles(host: SimHost, args: ScriptArguments): string {
    const { files } = host;
    const paths = pathsToPreserve(host, args);
    if (paths.length === 0) return "";
    const preserveDir = args.get("PRESERVE_DIR");
    const destination = `${preserveDir}/${files.list(preserveDir).length + 1}`;
    for (const file of paths.flatMap((path) => filesBelow(files, path)))
        files.write(destination + file, files.read(file) ?? "", files.mode(file));
    for (const path of paths) if (!args.lines("KEYS").includes(path)) files.removeTree(path);
    return joinLines([`destination\t${destination}`, ...paths.map((path) => `preserved\t${path}`)]);
}

export function kubeletRootDirOf(args: ScriptArguments): string {
    return args.get("KUBELET_ROOT_DIR") || `${args.get("DATA_DIR")}/kubelet`;
}

/**
 * Returns the paths to save: the encryption keys (`KEYS`), and each entry of the data and kubelet directories that
 * neither k0s nor the kubelet created (`DATA_ENTRIES`, `KUBELET_ENTRIES`) and that is not `DISPOSABLE`.
 */
function pathsToPreserve({ files }: SimHost, args: ScriptArguments): string[] {
    const kubeletDir = kubeletRootDirOf(args);
    const excludedPaths = [...args.lines("DISPOSABLE"), kubeletDir];
    const foreignPathsIn = (directory: string, knownNames: readonly string[]): string[] =>
        files.list(directory).flatMap((name) => {
            const path = `${directory}/${name}`;
            if (path === kubeletDir || knownNames.includes(name) || name.startsWith(".pulumi-mke-")) return [];
            const containsExcludedPath = excludedPaths.some((excluded) => `${excluded}/`.startsWith(`${path}/`));
            return containsExcludedPath ? foreignPathsIn(path, []) : [path];
        });
    return [
        ...args.lines("KEYS").filter((key) => files.isFile(key)),
        ...foreignPathsIn(args.get("DATA_DIR"), args.lines("DATA_ENTRIES")),
        ...foreignPathsIn(kubeletDir, args.lines("KUBELET_ENTRIES")),
    ];
}
