/** One directory that several simulated hosts have mounted. */
import { FileSystem } from "./file-system";
import type { SimHost } from "./host";

/** The first argument of each is a path. All other methods call these. */
const METHODS = [
    ...["read", "mode", "owner", "sizeAndMtime", "setOwner", "write", "mkdir", "isFile", "isDirectory"],
    ...["list", "remove", "removeTree", "removeContent", "rmdirIfEmpty", "rename"],
] as const satisfies readonly (keyof FileSystem)[];

/**
 * Returns the storage, which no host's `inventory` lists. Unless `isNetworkMount`, its type is that of a local disk, as
 * with a bind mount into containers. A machine that replaces a host has no such mount.
 */
export function shareDirectory(hosts: readonly SimHost[], directory: string, isNetworkMount: boolean): FileSystem {
    const storage = new FileSystem(() => undefined);
    storage.mkdir(directory);
    for (const { files, networkMounts } of hosts) {
        files.mkdir(directory);
        if (isNetworkMount) networkMounts.push(directory);
        for (const name of METHODS) {
            const [local, shared] = [files[name].bind(files), storage[name].bind(storage)];
            const dispatch = (path: string, ...rest: unknown[]): unknown =>
                Reflect.apply(`${path}/`.startsWith(`${directory}/`) ? shared : local, undefined, [path, ...rest]);
            Object.assign(files, { [name]: dispatch });
        }
    }
    return storage;
}
