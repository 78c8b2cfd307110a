import { statSync } from "node:fs";
import { withSharedFile } from "../../adapters/local/shared-file";
import type { Deadline } from "../../basics/deadline";
import { omitUndefined } from "../../basics/omit-undefined";
import { reasonOf, recover } from "../../basics/errors";
import { formatCount } from "../../basics/text";
import { hasRoomForEarlyCopy } from "../../decide/join/early-copy";
import { desiredSha256 } from "../../model/options/files";
import { imageBundlesOf, partialUploadDirectory, prefetchedBundlePath } from "../../model/machine/image-bundles";
import type { HostContext } from "../operation";
import { nothingToDo, type Outcome, stage } from "../stage";
import { parentDirectories } from "./copy-files";

const STAGE = "copying image bundles in advance";

type PrefetchTarget = Pick<HostContext, "inputs" | "log" | "target" | "hostFacts">;

/** The paths that the prefetch has created on the host. Directories are listed innermost first. */
export interface PrefetchedPaths {
    readonly files: string[];
    readonly directories: string[];
}

/**
 * Copies missing airgap image bundles ahead of the join, to a directory that k0s ignores, and updates `createdPaths`.
 * `writeManagedFiles` later verifies the bundles and moves them into place. A failure here is only logged, because
 * `writeManagedFiles` then uploads them itself.
 */
export const prefetchBundles = stage(
    STAGE,
    ({ timeouts }) => timeouts.files,
    (machine: PrefetchTarget, createdPaths: PrefetchedPaths, deadline: Deadline) =>
        recover(copyMissingBundles(machine, createdPaths, deadline), "any", (error) => `skipped: ${reasonOf(error)}`),
);

async function copyMissingBundles(
    machine: PrefetchTarget,
    createdPaths: PrefetchedPaths,
    deadline: Deadline,
): Promise<Outcome> {
    const { inputs, target, hostFacts } = machine;
    const stagingDirectory = partialUploadDirectory(inputs);
    const bundles = imageBundlesOf(inputs);
    const directories = [...parentDirectories(stagingDirectory), stagingDirectory];
    const pathFacts = await target.assets.statFiles([...directories, ...Object.keys(bundles)], deadline);
    const isAbsent = (path: string): boolean =>
        pathFacts.some((facts) => facts.path === path && facts.kind === "absent");
    const missingBundles = Object.entries(bundles).flatMap(([path, file]) =>
        file.source !== undefined && isAbsent(path) ? [{ path, source: file.source, sha256: desiredSha256(file) }] : [],
    );
    if (missingBundles.length === 0) return nothingToDo("none is missing");
    const bytes = missingBundles.reduce((sum, { source }) => sum + sizeOf(source), 0);
    if (!hasRoomForEarlyCopy(hostFacts, inputs, bytes)) return nothingToDo("the join would fail `minDiskMiB`");

    const newDirectories = directories.filter(isAbsent);
    createdPaths.directories.unshift(...newDirectories.toReversed());
    const modes = newDirectories.map((path) => ({ path, mode: path === stagingDirectory ? 0o700 : 0o755 }));
    await target.assets.makeDirectories(modes, deadline);
    for (const { path, source, sha256 } of missingBundles) {
        const file = { path: prefetchedBundlePath(path, inputs), mode: 0o600, user: "0", group: "0", isNew: false };
        createdPaths.files.push(file.path);
        await withSharedFile(source, STAGE, ({ size, content }) =>
            target.putFile(file, content, { size, ...omitUndefined({ sha256 }) }, deadline),
        );
    }
    return formatCount(missingBundles.length, "bundle");
}

/** Returns zero for an unreadable file. The upload that follows reports the error. */
function sizeOf(source: string): number {
    try {
        return statSync(source).size;
    } catch {
        return 0;
    }
}
