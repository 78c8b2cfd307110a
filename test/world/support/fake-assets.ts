/** An in-memory fake of a host's assets: file metadata, accounts, SELinux rules and systemd units. */
import { createHash } from "node:crypto";
import type { FileFacts, HostAssets } from "../../../provider/adapters/host/host-assets";
import type { SelinuxRule } from "../../../provider/model/host";
import { type Calls, recordCalls } from "./fake-calls";
import type { Files } from "./fake-host";

const SYSTEM_DIRECTORIES = ["/etc", "/var", "/var/lib", "/var/log", "/usr", "/usr/local", "/usr/local/bin"];

/**
 * The state of a fake host, apart from file contents. A file without an entry in `owners` is root's, with mode 0644.
 */
export interface AssetState {
    readonly owners: Map<string, Partial<Pick<FileFacts, "kind" | "mode" | "user" | "group">>>;
    readonly accounts: Set<string>;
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
    const statFile = (path: string): FileFacts => {
        const content = files.get(path);
        const isDirectory =
            SYSTEM_DIRECTORIES.includes(path) || [...files.keys()].some((other) => other.startsWith(`${path}/`));
        const kind = content !== undefined ? "file" : isDirectory ? "directory" : "absent";
        const found = { kind, ...state.owners.get(path) } as const;
        if (found.kind === "absent") return { path, kind: "absent", mode: 0, user: "", group: "", sha256: undefined };
        const defaultOwner = { mode: found.kind === "directory" ? 0o755 : 0o644, user: "root", group: "root" };
        const sum = createHash("sha256").update(content ?? "");
        return { path, ...defaultOwner, ...found, sha256: found.kind === "file" ? sum.digest("hex") : undefined };
    };
    const defaults: HostAssets = {
        statFiles: async (paths) => paths.map(statFile),
        listFiles: async (directory) =>
            [...files.keys()].filter(
                (path) => path.startsWith(`${directory}/`) && path.slice(directory.length + 1).split("/").length <= 2,
            ),
        listImages: async (_k0s, paths) => ({ names: [], importedBundles: paths.filter((path) => files.has(path)) }),
        makeDirectories: async (directories) =>
            directories.forEach(({ path, mode }) => state.owners.set(path, { kind: "directory", mode })),
        setOwnerAndMode: async (paths) =>
            paths.forEach(({ path, ...owner }) => state.owners.set(path, { ...state.owners.get(path), ...owner })),
        findUnknownAccounts: async ({ users, groups }) => ({
            users: users.filter((user) => !state.accounts.has(user)),
            groups: groups.filter((group) => !state.accounts.has(group)),
        }),
        findFlagError: async () => undefined,
        remove: async (removed) => {
            removed.forEach((path) => files.delete(path));
            return [];
        },
        selinuxRules: async () => [...state.rules],
        labelSelinux: async ({ add = [], delete: removed = [] }) => {
            const kept = state.rules.filter(({ pattern }) => !removed.includes(pattern));
            state.rules.splice(0, state.rules.length, ...kept, ...add);
            return "";
        },
        findUnitFiles: async () => [],
        controlUnit: async (action, unit) => {
            if (action === "forget") state.units.delete(unit);
            else state.units.set(unit, action);
        },
    };
    return recordCalls(`${name} material`, calls, defaults, overrides, {
        statFiles: (paths) => paths.join(" "),
        listFiles: (directory) => directory,
        listImages: (_k0s, paths) => paths.join(" "),
        makeDirectories: (directories) => directories.map(({ path, mode }) => `${path} ${mode.toString(8)}`).join(" "),
        setOwnerAndMode: (paths) =>
            paths.map(({ path, mode, user, group }) => `${path} ${mode.toString(8)} ${user}:${group}`).join(" "),
        findUnknownAccounts: ({ users, groups }) => [...users, ...groups].join(" "),
        remove: (removed, directories) => [...removed, ...directories].join(" "),
        selinuxRules: () => "",
        labelSelinux: ({ add = [], delete: removed = [] }) => `+${add.length} -${removed.length}`,
        findUnitFiles: (program) => program,
        controlUnit: (action, unit) => `${action} ${unit}`,
    });
}
