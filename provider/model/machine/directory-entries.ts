/** The entries that k0s creates in its data directory, or that may exist there before installation (k0s 1.30 – 1.37). */
export const K0S_DATA_DIR_ENTRIES: ReadonlySet<string> = new Set([
    "bin",
    "containerd",
    "db",
    "etcd",
    "helmhome",
    "images",
    "konnectivity.conf",
    "kubelet",
    "kubelet-bootstrap.conf",
    "kubelet-config.yaml",
    "kubelet.conf",
    "lost+found",
    "manifests",
    "nllb",
    "pki",
    "run",
    "worker-profile.yaml",
]);

/** What kubelet puts into its root directory (Kubernetes 1.30 – 1.37). */
export const KUBELET_ENTRIES: ReadonlySet<string> = new Set([
    "actuated_pods_state",
    "allocated_pods_state",
    "checkpoints",
    "containers",
    "cpu_manager_state",
    "device-plugins",
    "dra_health_state",
    "dra_manager_state",
    "graceful_node_shutdown_state",
    "image_manager",
    "lost+found",
    "memory_manager_state",
    "pki",
    "plugin-containers",
    "plugins",
    "plugins_registry",
    "pod-resources",
    "pod_status_manager_state",
    "pods",
    "pods-api",
    "seccomp",
    "usernamespaces",
    "volumes",
]);

/** Where a reset saves the files that it must not delete. */
export const PRESERVE_DIRECTORY = "/var/lib/pulumi-mke/preserved";

/** Name prefix of temporary files, which are renamed once they are completely written. */
export const TEMPORARY_PREFIX = ".pulumi-mke-";

/** The entries of `directory` that these paths lead through: `/data` and `/data/images/a.tar` give `images`. */
export function topLevelEntryNames(directory: string, paths: readonly string[]): string[] {
    const prefix = `${directory}/`;
    return paths.flatMap((path) => (path.startsWith(prefix) ? path.slice(prefix.length).split("/", 1) : []));
}
