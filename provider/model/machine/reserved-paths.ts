/** The paths that the input `files` cannot have. */
import { objectOrEmpty, type RawObject } from "../raw-object";
import { K0S_DATA_DIR_ENTRIES } from "./directory-entries";

/** The subdirectories of `dataDir` in which k0s expects files from users. */
const USER_DIRECTORIES = ["images", "manifests"];

const RESERVED_PATHS: readonly (readonly [RegExp, string])[] = [
    [/^\/etc\/k0s\/k0s\.yaml$/, "is k0s's configuration: use the input k0sConfig"],
    [/^\/etc\/k0s\/k0stoken$/, "is the join token, which pulumi-mke creates"],
    [/^\/etc\/pulumi-mke\//, "is reserved for pulumi-mke"],
    [/^\/etc\/(systemd\/system\/k0s(controller|worker)\.service|init\.d\/k0s(controller|worker))$/, "is k0s's service"],
    [
        /^\/etc\/(systemd\/system\/k0s(controller|worker)\.service\.d\/(env|pulumi-mke)\.conf|conf\.d\/k0s(controller|worker))$/,
        "belongs to k0s's service: use the input environment",
    ],
    [/^\/(dev|proc|run|sys)\//, "does not survive a reboot"],
];

/** Returns why `files` must not write to this path, or undefined if it may. */
export function checkReservedPath(path: string, { dataDir, kubeletRootDir, k0s }: RawObject): string | undefined {
    if (path === objectOrEmpty(k0s)["installPath"]) return "is the k0s binary: use the input k0s";
    if (typeof kubeletRootDir === "string" && path.startsWith(`${kubeletRootDir}/`)) return "is inside kubeletRootDir";
    if (typeof dataDir === "string" && path.startsWith(`${dataDir}/`)) {
        const [topLevelEntry = ""] = path.slice(dataDir.length + 1).split("/", 1);
        const isInUserDirectory = USER_DIRECTORIES.includes(topLevelEntry) && path !== `${dataDir}/${topLevelEntry}`;
        return isInUserDirectory || !K0S_DATA_DIR_ENTRIES.has(topLevelEntry)
            ? undefined
            : `is inside dataDir, where ${topLevelEntry} belongs to k0s`;
    }
    return RESERVED_PATHS.find(([pattern]) => pattern.test(path))?.[1];
}
