import type { OwnedPath } from "../../adapters/host/material";
import type { Deadline } from "../../basics/deadline";
import { RefusedError, unchanged } from "../../basics/errors";
import type { HostFile } from "../../model/inputs";
import type { Installation } from "../operation";
import { createdOn } from "../record-operation";

/** The users that `k0s install controller` creates, each with a group of the same name (k0s 1.36.3). */
const K0S_USERS = ["etcd", "kube-apiserver", "konnectivity-server", "kube-scheduler", "keepalived"];

/**
 * Refuses if a file's user or group does not exist on the host. Copying the numeric ID instead could expose a secret to
 * an unrelated user.
 */
export async function refuseUnknownOwners(
    operation: Installation,
    paths: readonly OwnedPath[],
    stage: string,
    deadline: Deadline,
): Promise<void> {
    if (paths.length === 0) return;
    const { target, wasAlreadyChanged } = operation;
    const k0sUsers = usersOfK0s(operation);
    const names = (owner: "user" | "group"): string[] => [
        ...new Set(paths.map((path) => path[owner]).filter((name) => !k0sUsers.has(name))),
    ];
    const unknown = await target.material.unknownNames({ users: names("user"), groups: names("group") }, deadline);
    const lacking = [...unknown.users.map((name) => `user ${name}`), ...unknown.groups.map((name) => `group ${name}`)];
    if (lacking.length === 0) return;
    const owned = paths.filter(({ user, group }) => unknown.users.includes(user) || unknown.groups.includes(group));
    throw new RefusedError({
        stage,
        host: target.address,
        what: `the host has no ${lacking.join(", no ")}, which must own ${owned.map(({ path }) => path).join(", ")}`,
        advice: ["Create them on this host, then run again.", unchanged(wasAlreadyChanged)],
        topic: "configuration-files",
    });
}

/** The path, mode and owner of an entry of the `files` input. */
export function ownedPath(path: string, { mode, owner, group }: HostFile): OwnedPath {
    return { path, mode: parseInt(mode, 8), user: owner, group };
}

/** Substitutes root for an owner that `k0s install` has not created yet. */
export function withExistingOwner(operation: Installation, path: OwnedPath): OwnedPath {
    const isInstalled = operation.hostFacts.units.controller !== undefined;
    return isInstalled || !isForK0s(operation, path) ? path : { ...path, user: "root", group: "root" };
}

/** The entries of `files` that pulumi-mke wrote and whose owners are created by `k0s install`. */
export function filesForK0s(operation: Installation): OwnedPath[] {
    const ours = createdOn(operation)?.files ?? [];
    return Object.entries(operation.inputs.files)
        .map(([path, file]) => ownedPath(path, file))
        .filter((file) => ours.includes(file.path) && isForK0s(operation, file));
}

function isForK0s(operation: Installation, { user, group }: OwnedPath): boolean {
    const k0sUsers = usersOfK0s(operation);
    return k0sUsers.has(user) || k0sUsers.has(group);
}

/** The users that `k0s install` creates, including those in `spec.installConfig.users`. It creates none on a worker. */
function usersOfK0s({ kind, cluster }: Installation): ReadonlySet<string> {
    if (kind === "worker") return new Set();
    const { spec } = (cluster.config ?? {}) as {
        spec?: { installConfig?: { users?: Readonly<Record<string, unknown>> } };
    };
    const configured = Object.values(spec?.installConfig?.users ?? {}).filter((name) => typeof name === "string");
    return new Set([...K0S_USERS, ...configured]);
}
