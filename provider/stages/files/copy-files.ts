import { posix } from "node:path";
import type { FileFacts, OwnedPath } from "../../adapters/host/material";
import type { Deadline } from "../../basics/deadline";
import { RefusedError } from "../../basics/errors";
import type { HostOperation, Machine } from "../operation";
import { recordCreatedItems, createdOn } from "../record-operation";

/** The state of one path on the helper (the existing controller that files are copied from) and on the target host. */
export interface FileOnBothHosts {
    readonly helper: FileFacts;
    readonly target: FileFacts;
}

/** Files and directories that the target gets from the helper. Contents are held in memory only. */
export interface CopyPlan {
    readonly files: readonly PlannedFile[];
    /** Directories to create, parents first. */
    readonly directories: readonly OwnedPath[];
    /** Existing paths whose owner no longer exists, such as the logs of a node that was removed from this host. */
    readonly orphans: readonly OwnedPath[];
}

export interface PlannedFile extends OwnedPath {
    /** Undefined if an earlier run has already written the file, so that only its owner may need to be set. */
    readonly content: Buffer | undefined;
}

/** Inspects the paths and all their parent directories on both hosts. */
export async function inspectBothHosts(
    { cluster, target }: HostOperation,
    paths: readonly string[],
    deadline: Deadline,
): Promise<ReadonlyMap<string, FileOnBothHosts>> {
    const all = [...new Set(paths.flatMap((path) => [...directoriesAbove(path), path]))];
    const [helper, own] = await Promise.all([
        cluster.helper.material.describe(all, deadline),
        target.material.describe(all, deadline),
    ]);
    return new Map(
        all.flatMap((path, index): [string, FileOnBothHosts][] => {
            const sides = { helper: helper[index], target: own[index] };
            return sides.helper === undefined || sides.target === undefined
                ? []
                : [[path, { helper: sides.helper, target: sides.target }]];
        }),
    );
}

/** For example, `/etc` and `/etc/k0s` for `/etc/k0s/audit.yaml`. */
export function directoriesAbove(path: string): string[] {
    const above: string[] = [];
    for (let at = posix.dirname(path); at !== "/" && at !== "."; at = posix.dirname(at)) above.unshift(at);
    return above;
}

/**
 * The parent directories that the target lacks or that an earlier run created, with their owners and modes on the
 * helper.
 */
export function missingDirectories(
    operation: HostOperation,
    paths: readonly string[],
    seen: ReadonlyMap<string, FileOnBothHosts>,
): FileFacts[] {
    const wanted = [...new Set(paths.flatMap(directoriesAbove))].sort(
        (a, b) => depth(a) - depth(b) || (a < b ? -1 : 1),
    );
    const made = createdOn(operation)?.directories ?? [];
    return wanted.flatMap((path) => {
        const sides = seen.get(path);
        const isNew = sides?.target.kind === "absent" || made.includes(path);
        return isNew && sides?.helper.kind === "directory" ? [sides.helper] : [];
    });
}

/** True if pulumi-mke created this file, according to the host's marker file (`/etc/pulumi-mke/node.json`). */
export function isOurs(operation: Machine, path: string): boolean {
    return createdOn(operation)?.files.includes(path) === true;
}

/**
 * Writes the planned files and returns their number. Root owns them at first, because `k0s install` may have yet to
 * create their owners.
 */
export async function putCopies(operation: HostOperation, plan: CopyPlan, deadline: Deadline): Promise<number> {
    const { target } = operation;
    const { files, directories } = plan;
    const paths = (items: readonly OwnedPath[]): string[] => items.map(({ path }) => path);
    await recordCreatedItems(operation, { files: paths(files), directories: paths(directories) }, deadline);
    await target.material.makeDirectories(directories, deadline);
    let copied = 0;
    for (const { path, content, mode } of files) {
        if (content === undefined) continue;
        await target.writeFile(path, content, mode, deadline);
        copied += 1;
    }
    return copied;
}

/** Throws if the file has disappeared since it was inspected. */
export async function readOnHelper(
    { cluster }: HostOperation,
    stage: string,
    path: string,
    deadline: Deadline,
): Promise<Buffer> {
    const content = await cluster.helper.readFile(path, deadline);
    if (content !== undefined) return content;
    throw new RefusedError({
        stage,
        host: cluster.helper.address,
        what: `${path} vanished before it could be copied`,
        advice: "Run again.",
    });
}

function depth(path: string): number {
    return path.split("/").length;
}
