/** Simulates `lib-preserve.sh`, which saves files before a reset, on a file system without links or mounts. */
import type { SimHost } from "../model/host";
import type { ScriptHandler, ScriptArguments } from "./handler";

/**
 * Returns the paths to save: the encryption keys (`KEYS`), and each entry of the data and kubelet directories that
 * neither k0s nor the kubelet created (`DATA_ENTRIES`, `KUBELET_ENTRIES`) and that is not `DISPOSABLE`.
 */
function pathsToPreserve({ files }: SimHost, values: ScriptArguments): string[] {
    const data = values.get("DATA_DIR");
    const kubelet = values.get("KUBELET_ROOT_DIR") || `${data}/kubelet`;
    const disposable = values.lines("DISPOSABLE");
    const unknownIn = (directory: string, known: readonly string[]): string[] =>
        files.list(directory).flatMap((name) => {
            const path = `${directory}/${name}`;
            if (path === kubelet || known.includes(name) || name.startsWith(".pulumi-mke-")) return [];
            const holdsDisposable = [...disposable, kubelet].some((other) => `${other}/`.startsWith(`${path}/`));
            return holdsDisposable ? unknownIn(path, []) : [path];
        });
    return [
        ...values.lines("KEYS").filter((key) => files.isFile(key)),
        ...unknownIn(data, values.lines("DATA_ENTRIES")),
        ...unknownIn(kubelet, values.lines("KUBELET_ENTRIES")),
    ];
}

function reportOf(paths: readonly string[]): string {
    return paths.map((path) => `preserved\t${path}\n`).join("");
}

export const checkReset: ScriptHandler = (host, values) => {
    const paths = pathsToPreserve(host, values);
    const store = values.get("PRESERVE_DIR");
    const isBlocked = paths.length > 0 && host.files.isFile(store);
    return reportOf(paths) + (isBlocked ? `unpreservable\t${store} is not a directory\n` : "");
};

/**
 * Moves the files below `PRESERVE_DIR` and returns the report lines. Keys are only copied, so that k0s can still start
 * if the reset is interrupted.
 */
export function preserveFiles(host: SimHost, values: ScriptArguments): string {
    const { files } = host;
    const paths = pathsToPreserve(host, values);
    if (paths.length === 0) return "";
    const store = values.get("PRESERVE_DIR");
    const destination = `${store}/${files.list(store).length + 1}`;
    const copy = (path: string): void => {
        const content = files.read(path);
        if (content !== undefined) files.write(destination + path, content, files.mode(path));
        for (const name of files.list(path)) copy(`${path}/${name}`);
    };
    paths.forEach(copy);
    for (const path of paths) if (!values.lines("KEYS").includes(path)) files.removeTree(path);
    return `destination\t${destination}\n${reportOf(paths)}`;
}
