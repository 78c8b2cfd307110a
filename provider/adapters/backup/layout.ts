/** Repairs the paths and file owners of a backup that a user has unpacked and repacked. */
import { posix } from "node:path";
import { controllerReferencesIn } from "../k0s/file-references";
import { objectAt, asString } from "../../model/raw-object";
import type { TarEntry } from "./tar";

export const SNAPSHOT_PATH = "etcd-snapshot.db";

/** Matches an absolute path, and a path with a `..` segment. */
const ESCAPING_PATH = /^\/|(^|\/)\.\.(\/|$)/;

/**
 * Makes paths relative to the snapshot's directory, and lists each entry after its parent directories, because `k0s
 * restore` does not create missing parents.
 */
export function normalizeEntries(entries: readonly TarEntry[]): TarEntry[] {
    if (entries.some(({ path }) => ESCAPING_PATH.test(path))) throw new Error("it has a path outside its root");
    const [snapshot] = entries
        .filter(({ path }) => posix.basename(path) === SNAPSHOT_PATH)
        .sort((a, b) => a.path.length - b.path.length);
    const root = posix.resolve("/", snapshot?.path ?? SNAPSHOT_PATH, "..");
    // k0s writes the snapshot as root, so any other owner is the user who packed the archive again.
    const repackingUser = snapshot === undefined || isRoot(snapshot.user) ? undefined : snapshot.user;
    const byPath = new Map<string, TarEntry>();
    const addWithParents = (entry: TarEntry): void => {
        const parent = posix.dirname(entry.path);
        if (parent !== "." && !byPath.has(parent))
            addWithParents({ ...entry, path: parent, content: undefined, mode: 0o755, user: "root", group: "root" });
        byPath.set(entry.path, entry);
    };
    for (const entry of entries) {
        const path = posix.relative(root, posix.resolve("/", entry.path));
        const isBelowRoot = path !== "" && !/^\.\.(\/|$)/.test(path);
        // macOS adds `._<name>` for extended attributes, which k0s would apply as manifests.
        if (!isBelowRoot || posix.basename(path).startsWith("._")) continue;
        addWithParents(entry.user === repackingUser ? withRootOwner({ ...entry, path }) : { ...entry, path });
    }
    return [...byPath.values()];
}

/** Assigns the entry to root, and restores the read permissions that the repacking user's umask may have removed. */
function withRootOwner(entry: TarEntry): TarEntry {
    return { ...entry, user: "root", group: "root", mode: entry.mode | publicModeBits(entry) };
}

/** The permissions that make directories, certificates and public keys world-readable. Other files get none. */
function publicModeBits({ path, content }: TarEntry): number {
    const isDirectory = content === undefined;
    if (isDirectory) return 0o055;
    return /\.(crt|pub)$/.test(path) ? 0o044 : 0;
}

/**
 * Makes a restored file readable by the control plane component that needs it. k0s runs those components as non-root
 * users, so kube-apiserver, for example, cannot read an EncryptionConfiguration that only root may read.
 *
 * The file is assigned to the component's user, unless it is world-readable or already has a named user or group other
 * than root. (An owner is numeric if the archive records no name.) `config` is the backup's parsed k0s.yaml.
 * `entry.path` must be absolute.
 */
export function withComponentOwner(entry: TarEntry, config: unknown): TarEntry {
    const isRootOrNumeric = (name: string): boolean => isRoot(name) || /^\d+$/.test(name);
    const isPrivate = entry.content !== undefined && (entry.mode & 0o004) === 0;
    if (!isPrivate || !isRootOrNumeric(entry.user) || !isRootOrNumeric(entry.group)) return entry;
    // If k0s.yaml does not name the file, assume that one of the API server's configuration files names it.
    const referringField = controllerReferencesIn(config).find(({ path }) => path === entry.path)?.from ?? "spec.api";
    const component = COMPONENT_USERS.find(({ section }) => referringField.startsWith(section));
    if (component === undefined) return entry;
    const user =
        asString(objectAt(config, "spec", "installConfig", "users")[component.userField]) ?? component.defaultUser;
    return { ...entry, user, group: "root" };
}

/** A section of k0s.yaml, the field of `spec.installConfig.users` for its component, and that field's default. */
const COMPONENT_USERS = [
    { section: "spec.api", userField: "kubeAPIserverUser", defaultUser: "kube-apiserver" },
    { section: "spec.controllerManager", userField: "kubeAPIserverUser", defaultUser: "kube-apiserver" },
    { section: "spec.scheduler", userField: "kubeSchedulerUser", defaultUser: "kube-scheduler" },
    { section: "spec.storage.etcd", userField: "etcdUser", defaultUser: "etcd" },
] as const;

function isRoot(name: string): boolean {
    return name === "root" || name === "0";
}
