import type { Host } from "./index";
import type { FileFacts, HostMaterial } from "./material";

/** A view of the host in which the files that match `isHidden` appear not to exist. Writes are not affected. */
export function withoutFiles(host: Host, isHidden: (path: string) => Promise<boolean>): Host {
    const visible = async (paths: readonly string[]): Promise<string[]> => {
        const hidden = await Promise.all(paths.map(isHidden));
        return paths.filter((_, index) => hidden[index] !== true);
    };
    const material = overriding<HostMaterial>(host.material, {
        describe: async (paths, deadline) => {
            const found = await host.material.describe(await visible(paths), deadline);
            return paths.map((path) => found.find((facts) => facts.path === path) ?? absent(path));
        },
        list: async (directory, deadline) => visible(await host.material.list(directory, deadline)),
    });
    return overriding(host, {
        material,
        exists: async (path, deadline) => !(await isHidden(path)) && host.exists(path, deadline),
        readFile: async (path, deadline) => ((await isHidden(path)) ? undefined : host.readFile(path, deadline)),
    });
}

function absent(path: string): FileFacts {
    return { path, kind: "absent", mode: 0, user: "", group: "", sha256: undefined };
}

/** Wraps `original`, replacing some members. Methods stay bound to `original`, which holds the connection's state. */
function overriding<T extends object>(original: T, overrides: Partial<T>): T {
    return new Proxy(original, {
        get: (_, name): unknown => {
            const value: unknown = Reflect.get(Object.hasOwn(overrides, name) ? overrides : original, name);
            return typeof value === "function" ? value.bind(original) : value;
        },
    });
}
