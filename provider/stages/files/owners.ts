import type { OwnedPath } from "../../adapters/host/material";
import type { Deadline } from "../../basics/deadline";
import { RefusedError, unchanged } from "../../basics/errors";
import type { HostFile } from "../../model/inputs";
import type { Installation } from "../operation";
import { putOn } from "../record-operation";

/** Users that `k0s install controller` makes, each with a group of its name (k0s 1.36.3, its source). */
const K0S_USERS = ["etcd", "kube-apiserver", "konnectivity-server", "kube-scheduler", "keepalived"];

/** The same number is another user on another machine, so that a secret would be his. */
export async function refuseUnknownOwners(
    operation: Installation,
    paths: readonly OwnedPath[],
    stage: string,
    deadline: Deadline,
): Promise<void> {
    if (paths.length === 0) return;
    const { target, begunBefore } = operation;
    const comeWithK0s = usersOfK0s(operation);
    const names = (owner: "user" | "group"): string[] => [
        ...new Set(paths.map((path) => path[owner]).filter((name) => !comeWithK0s.has(name))),
    ];
    const unknown = await target.material.unknownNames({ users: names("user"), groups: names("group") }, deadline);
    const lacking = [...unknown.users.map((name) => `user ${name}`), ...unknown.groups.map((name) => `group ${name}`)];
    if (lacking.length === 0) return;
    const owned = paths.filter(({ user, group }) => unknown.users.includes(user) || unknown.groups.includes(group));
    throw new RefusedError({
        stage,
        host: target.address,
        what: `the host has no ${lacking.join(", no ")}, which must own ${owned.map(({ path }) => path).join(", ")}`,
        advice: ["Create them on this host, then run again.", unchanged(begunBefore)],
        topic: "configuration-files",
    });
}

/** Where one of the program's files is to lie, and whose it is to be. */
export function ownedPath(path: string, { mode, owner, group }: HostFile): OwnedPath {
    return { path, mode: parseInt(mode, 8), user: owner, group };
}

/** Until k0s has made its users, root has what is to be theirs. */
export function ownedNow(operation: Installation, path: OwnedPath): OwnedPath {
    const isInstalled = operation.hostFacts.units.controller !== undefined;
    return isInstalled || !isForK0s(operation, path) ? path : { ...path, user: "root", group: "root" };
}

/** Of the program's files those that we put there for users whom k0s makes when it is installed. */
export function filesForK0s(operation: Installation): OwnedPath[] {
    const ours = putOn(operation)?.files ?? [];
    return Object.entries(operation.inputs.files)
        .map(([path, file]) => ownedPath(path, file))
        .filter((file) => ours.includes(file.path) && isForK0s(operation, file));
}

function isForK0s(operation: Installation, { user, group }: OwnedPath): boolean {
    const comeWithK0s = usersOfK0s(operation);
    return comeWithK0s.has(user) || comeWithK0s.has(group);
}

/** Those that k0s.yaml names in `spec.installConfig.users`, too. A worker gets none. */
function usersOfK0s({ kind, cluster }: Installation): ReadonlySet<string> {
    if (kind === "worker") return new Set();
    const { spec } = (cluster.config ?? {}) as {
        spec?: { installConfig?: { users?: Readonly<Record<string, unknown>> } };
    };
    const configured = Object.values(spec?.installConfig?.users ?? {}).filter((name) => typeof name === "string");
    return new Set([...K0S_USERS, ...configured]);
}
