import type { Host } from "./index";
import { absentFileFacts, type HostAssets } from "./host-assets";

/**
 * A view of the host in which the files that match `isHidden` appear not to exist. Writes are not affected.
 *
 * When a node is replaced on the same host, the new node's checks run before the old node is reset. Those checks must
 * not see the files that the reset will delete.
 */
export function withHiddenFiles(host: Host, isHidden: (path: string) => Promise<boolean>): Host {
    const filterVisible = async (paths: readonly string[]): Promise<string[]> => {
        const hidden = await Promise.all(paths.map(isHidden));
        return paths.filter((_, index) => hidden[index] !== true);
    };
    const assets = withOverrides<HostAssets>(host.assets, {
        statFiles: async (paths, deadline) => {
            const visibleFacts = await host.assets.statFiles(await filterVisible(paths), deadline);
            return paths.map((path) => visibleFacts.find((facts) => facts.path === path) ?? absentFileFacts(path));
        },
        listFiles: async (directory, deadline) => filterVisible(await host.assets.listFiles(directory, deadline)),
    });
    return withOverrides(host, {
        assets,
        exists: async (path, deadline) => !(await isHidden(path)) && host.exists(path, deadline),
        readFile: async (path, deadline) => ((await isHidden(path)) ? undefined : host.readFile(path, deadline)),
    });
}

/** Wraps `original`, replacing some members. Methods stay bound to `original`, which holds the connection's state. */
function withOverrides<T extends object>(original: T, overrides: Partial<T>): T {
    return new Proxy(original, {
        get: (_, name): unknown => {
            const value: unknown = Reflect.get(Object.hasOwn(overrides, name) ? overrides : original, name);
            return typeof value === "function" ? value.bind(original) : value;
        },
    });
}
