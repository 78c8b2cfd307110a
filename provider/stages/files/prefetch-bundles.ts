import { statSync } from "node:fs";
import { readShared } from "../../adapters/local/shared-file";
import type { Deadline } from "../../basics/deadline";
import { defined } from "../../basics/defined";
import { MkeError, reasonOf } from "../../basics/errors";
import { counted } from "../../basics/text";
import { hasRoomForEarlyCopy } from "../../decide/plans/dependents";
import { desiredSha256 } from "../../model/files";
import { bundlesOf, partialDirectory, prefetchedBundle } from "../../model/image-bundles";
import type { Machine } from "../operation";
import { nothingToDo, type Outcome, stage } from "../stage";
import { directoriesAbove } from "./copy-files";

const STAGE = "copying image bundles in advance";

type Receiver = Pick<Machine, "inputs" | "log" | "target" | "hostFacts">;

/** The paths that the prefetch has created on the host. Directories are listed innermost first. */
export interface PrefetchedPaths {
    readonly files: string[];
    readonly directories: string[];
}

/**
 * Copies missing airgap image bundles ahead of the join, to a directory that k0s ignores, and adds the created paths to
 * `made`. `putFiles` later verifies the bundles and moves them into place. A failure here is only logged, because
 * `putFiles` then uploads them itself.
 */
export const prefetchBundles = stage(
    STAGE,
    ({ timeouts }) => timeouts.files,
    (receiver: Receiver, made: PrefetchedPaths, deadline: Deadline) =>
        copyMissing(receiver, made, deadline).catch((error: unknown) => {
            if (!(error instanceof MkeError)) throw error;
            return `skipped: ${reasonOf(error)}`;
        }),
);

async function copyMissing(receiver: Receiver, made: PrefetchedPaths, deadline: Deadline): Promise<Outcome> {
    const { inputs, target, hostFacts } = receiver;
    const partial = partialDirectory(inputs);
    const bundles = bundlesOf(inputs);
    const directories = [...directoriesAbove(partial), partial];
    const found = await target.material.describe([...directories, ...Object.keys(bundles)], deadline);
    const isAbsent = (path: string): boolean => found.some((one) => one.path === path && one.kind === "absent");
    const missing = Object.entries(bundles).flatMap(([path, file]) =>
        file.source !== undefined && isAbsent(path) ? [{ path, source: file.source, sha256: desiredSha256(file) }] : [],
    );
    if (missing.length === 0) return nothingToDo("none is missing");
    const bytes = missing.reduce((sum, { source }) => sum + sizeOf(source), 0);
    if (!hasRoomForEarlyCopy(hostFacts, inputs, bytes)) return nothingToDo("the join would fail `minDiskMiB`");

    const created = directories.filter(isAbsent);
    made.directories.unshift(...created.toReversed());
    const modes = created.map((path) => ({ path, mode: path === partial ? 0o700 : 0o755 }));
    await target.material.makeDirectories(modes, deadline);
    for (const { path, source, sha256 } of missing) {
        const file = { path: prefetchedBundle(path, inputs), mode: 0o600, user: "0", group: "0", isNew: false };
        made.files.push(file.path);
        await readShared(source, STAGE, ({ size, content }) =>
            target.putFile(file, content, { size, ...defined({ sha256 }) }, deadline),
        );
    }
    return counted(missing.length, "bundle");
}

/** Returns zero for an unreadable file. The upload that follows reports the error. */
function sizeOf(source: string): number {
    try {
        return statSync(source).size;
    } catch {
        return 0;
    }
}
