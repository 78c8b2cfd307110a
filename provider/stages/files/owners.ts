import type { PathPermissions } from "../../adapters/host/host-assets";
import type { Deadline } from "../../basics/deadline";
import { formatList } from "../../basics/text";
import type { HostFile } from "../../model/inputs";
import { objectAt } from "../../model/raw-object";
import type { InstallContext } from "../operation";
import { getCreatedItems } from "../record-operation";
import { hostRefusal } from "../refusal";

/** The users that `k0s install controller` creates, each with a group of the same name (k0s 1.36.3). */
const K0S_USERS = ["etcd", "kube-apiserver", "konnectivity-server", "kube-scheduler", "keepalived"];

/**
 * Refuses if a file's user or group does not exist on the host. Copying the numeric ID instead could expose a secret to
 * an unrelated user.
 */
export async function refuseUnknownOwners(
    operation: InstallContext,
    paths: readonly PathPermissions[],
    stage: string,
    deadline: Deadline,
): Promise<void> {
    // Every host has root.
    if (paths.every(({ user, group }) => user === "root" && group === "root")) return;
    const k0sUsers = listK0sUsers(operation);
    const listNonK0sOwners = (owner: "user" | "group"): string[] => [
        ...new Set(paths.map((path) => path[owner]).filter((name) => !k0sUsers.has(name))),
    ];
    const unknown = await operation.target.assets.findUnknownAccounts(
        { users: listNonK0sOwners("user"), groups: listNonK0sOwners("group") },
        deadline,
    );
    const missingOwners = [
        ...unknown.users.map((name) => `user ${name}`),
        ...unknown.groups.map((name) => `group ${name}`),
    ];
    if (missingOwners.length === 0) return;
    const affectedPaths = paths.filter(
        ({ user, group }) => unknown.users.includes(user) || unknown.groups.includes(group),
    );
    throw hostRefusal(operation, {
        stage,
        what: `the host has no ${missingOwners.join(", no ")}, which must own ${formatList(affectedPaths.map(({ path }) => path))}`,
        advice: "Create them on this host, then run again.",
        topic: "configuration-files",
    });
}

/** The path, mode and owner of an entry of the `files` input. */
export function toPathPermissions(path: string, { mode, owner, group }: HostFile): PathPermissions {
    return { path, mode: parseInt(mode, 8), user: owner, group };
}

/** Substitutes root for an owner that `k0s install` has not created yet. */
export function withExistingOwner(operation: InstallContext, path: PathPermissions): PathPermissions {
    const isInstalled = operation.hostFacts.units.controller !== undefined;
    return isInstalled || !isOwnedByK0sUser(operation, path) ? path : { ...path, user: "root", group: "root" };
}

/** The entries of `files` that pulumi-mke wrote and whose owners are created by `k0s install`. */
export function filesOwnedByK0sUsers(operation: InstallContext): PathPermissions[] {
    const managedPaths = getCreatedItems(operation)?.files ?? [];
    return Object.entries(operation.inputs.files)
        .map(([path, file]) => toPathPermissions(path, file))
        .filter((file) => managedPaths.includes(file.path) && isOwnedByK0sUser(operation, file));
}

function isOwnedByK0sUser(operation: InstallContext, { user, group }: PathPermissions): boolean {
    const k0sUsers = listK0sUsers(operation);
    return k0sUsers.has(user) || k0sUsers.has(group);
}

/** The users that `k0s install` creates, including those in `spec.installConfig.users`. It creates none on a worker. */
function listK0sUsers({ kind, cluster }: InstallContext): ReadonlySet<string> {
    if (kind === "worker") return new Set();
    const users = objectAt(cluster.config, "spec", "installConfig", "users");
    const configuredUsers = Object.values(users).filter((name) => typeof name === "string");
    return new Set([...K0S_USERS, ...configuredUsers]);
}
