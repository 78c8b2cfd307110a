import type { SelinuxRule } from "../../model/host";

/** systemd may run binaries in these directories with their default labels. */
const BINARY_DIRECTORIES = /^\/(usr\/(local\/)?)?s?bin\/[^/]+$/;

/**
 * The labels that k0s requires (its `docs/selinux.md`, 1.36), for this node's directories. A binary outside the usual
 * directories is labelled `bin_t`, so that systemd may run it.
 */
export function selinuxRules({ dataDir, k0sPath }: NodePaths): SelinuxRule[] {
    const dataDirPattern = escapeRegExp(dataDir);
    return [
        { type: "container_runtime_exec_t", pattern: `${dataDirPattern}/bin/containerd.*` },
        { type: "container_runtime_exec_t", pattern: `${dataDirPattern}/bin/runc` },
        { type: "container_var_lib_t", pattern: `${dataDirPattern}/containerd(/.*)?` },
        {
            type: "container_ro_file_t",
            pattern: `${dataDirPattern}/containerd/io.containerd.snapshotter.*/snapshots(/.*)?`,
        },
        { type: "container_file_t", pattern: "/etc/cni/.*" },
        { type: "container_file_t", pattern: "/opt/cni/.*" },
        ...(BINARY_DIRECTORIES.test(k0sPath) ? [] : [{ type: "bin_t", pattern: escapeRegExp(k0sPath) }]),
    ];
}

/** The paths to relabel. A path that does not exist yet inherits its directory's label or is relabelled later. */
export function selinuxPaths(paths: NodePaths): string[] {
    return [...binaryPaths(paths), `${paths.dataDir}/containerd`, "/etc/cni", "/opt/cni"];
}

/** The paths that a change of k0s's version rewrites. containerd's directory, with every file of every image, keeps its labels. */
export function binaryPaths({ dataDir, k0sPath }: NodePaths): string[] {
    return [k0sPath, `${dataDir}/bin`];
}

export interface NodePaths {
    readonly dataDir: string;
    readonly k0sPath: string;
}

function escapeRegExp(path: string): string {
    return path.replace(/[.^$*+?()[\]{}|\\]/g, "\\$&");
}
