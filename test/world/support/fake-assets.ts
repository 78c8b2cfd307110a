/** An in-memory fake of a host's assets: file metadata, accounts, SELinux rules and systemd units. */
import { createHash } from "node:crypto";
import type { FileFacts, HostAssets } from "../../../provider/adapters/host/host-assets";
import type { SelinuxRule } from "../../../provider/model/host";
import { type Calls, recordCalls } from "./fake-calls";
import type { Files } from "./fake-host";

const SYSTEM_DIRECTORIES = ["/etc", "/var", "/var/lib", "/var/log", "/usr", "/usr/local", "/usr/local/bin"];

/** The state of a fake host, apart from file contents. A file that is not in `owners` belongs to root, mode 0644. */
export interface AssetState {
    readonly owners: Map<string, Partial<Pick<FileFacts, "kind" | "mode" | "user" | "group">>>;
    readonly accounts: Set<string>;
    /** The SELinux file context rules. */
    readonly rules: SelinuxRule[];
    readonly units: Map<string, "up" | "down">;
}

export function emptyAssetState(): AssetState {
    return { owners: new Map(), accounts: new Set(["root"]), rules: [], units: new Map() };
}

export function fakeAssets(
    name: string,
    calls: Calls,
    files: Files,
    state: AssetState,
    overrides: Partial<HostAssets> = {},
): HostAssets {
    const filesUnder = (directory: string) => [...files.keys()].filter((path) => path.startsWith(`${directory}/`));
    const kindOf = (path: string): FileFacts["kind"] => {
        if (files.has(path)) return "file";
        return SYSTEM_DIRECTORIES.includes(path) || filesUnder(path).length > 0 ? "directory" : "absent";
    };
    const statFile = (path: string): FileFacts => {
        const { kind = kindOf(path), ...owner } = state.owners.get(path) ?? {};
        if (kind === "absent") return { path, kind, mode: 0, user: "", group: "", sha256: undefined };
        const defaultOwner = { mode: kind === "directory" ? 0o755 : 0o644, user: "root", group: "root" };
        const hash = createHash("sha256").update(files.get(path) ?? "");
        return { path, kind, ...defaultOwner, ...owner, sha256: kind === "file" ? hash.digest("hex") : undefined };
    };
    const defaults: HostAssets = {
        statFiles: async (paths) => paths.map(statFile),
        // The real method also lists at most two levels.
        listFiles: async (directory) =>
            filesUnder(directory).filter((path) => path.slice(directory.length + 1).split("/").length <= 2),
        listFileTimes: async () => new Map(),
        listTrees: async () => [],
        listImages: async (_k0s, paths) => ({ names: [], importedBundles: paths.filter((path) => files.has(path)) }),
        criStatus: async () => "loaded",
        makeDirectories: async (directories) =>
            directories.forEach(({ path, mode }) => state.owners.set(path, { kind: "directory", mode })),
        setOwnerAndMode: async (paths) =>
            paths.forEach(({ path, ...owner }) => state.owners.set(path, { ...state.owners.get(path), ...owner })),
        findUnknownAccounts: async ({ users, groups }) => ({
            users: users.filter((user) => !state.accounts.has(user)),
            groups: groups.filter((group) => !state.accounts.has(group)),
        }),
        findRejectedChecks: async () => [],
        findDropInError: async () => undefined,
        findFlagError: async () => undefined,
        remove: async (removed) => {
            removed.forEach((path) => files.delete(path));
            return [];
        },
        keepCopies: async () => "/var/lib/pulumi-mke/preserved/1",
        moveTree: () => Promise.reject(new Error("the scenes test manifests")),
        selinuxRules: async () => [...state.rules],
        labelSelinux: async ({ add = [], delete: removed = [] }) => {
            const kept = state.rules.filter(({ pattern }) => !removed.includes(pattern));
            state.rules.splice(0, state.rules.length, ...kept, ...add);
            return "";
        },
        findUnitFiles: async () => [],
        isDefragmenting: async () => false,
        controlUnit: async (action, unit) => {
            if (action === "forget") state.units.delete(unit);
            else state.units.set(unit, action);
        },
    };
    return recordCalls(`${name} material`, calls, defaults, overrides, {
        statFiles: (paths) => paths.join(" "),
        listImages: (_k0s, paths) => paths.join(" "),
        makeDirectories: (directories) => directories.map(({ path, mode }) => `${path} ${mode.toString(8)}`).join(" "),
        setOwnerAndMode: (paths) =>
            paths.map(({ path, mode, user, group }) => `${path} ${mode.toString(8)} ${user}:${group}`).join(" "),
        findUnknownAccounts: ({ users, groups }) => [...users, ...groups].join(" "),
        remove: (removed, directories) => [...removed, ...directories].join(" "),
        labelSelinux: ({ add = [], delete: removed = [] }) => `+${add.length} -${removed.length}`,
    });
}
