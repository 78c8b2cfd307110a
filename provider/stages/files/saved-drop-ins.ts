/** Saves and restores the containerd drop-ins that an update changes, and checks containerd's CRI plugin with them. */
import type { FileFacts } from "../../adapters/host/host-assets";
import { type Deadline, type PollResult, waitFor } from "../../basics/deadline";
import { pathsWithChangedContent } from "../../decide/host/file-drift";
import { isContainerdDropIn } from "../../model/versions/upgrade";
import type { HostOperation } from "../operation";
import { recordedFiles, recordManagedFiles } from "../record-operation";
import { loggedStage, stage, stageValue } from "../stage";
import { COMMAND_SECONDS, commandDeadline } from "../timing";
import { k0sPathIfContainerdRuns } from "../upgrade/image-bundles";
import { isManagedFile } from "./copy-files";

export const CRI_CHECK_STAGE = "checking containerd's CRI plugin";
const RESTORE_STAGE = "restoring containerd drop-ins";

/** The state of a node on which the CRI plugin was loaded. */
export interface SavedDropIns {
    readonly k0sPath: string;
    readonly files: readonly SavedDropIn[];
}

interface SavedDropIn extends FileFacts {
    /** Undefined if the file did not exist. */
    readonly content: Buffer | undefined;
    readonly isManaged: boolean;
    readonly markerEntry: string | undefined;
}

/** Reads the drop-ins that the update writes or deletes. Undefined if the CRI plugin does not work with them either. */
export async function saveDropIns(operation: HostOperation): Promise<SavedDropIns | undefined> {
    const { target, hostFacts, inputs, valueChanges } = operation;
    const deadline = commandDeadline();
    const k0sPath = k0sPathIfContainerdRuns(operation);
    if (k0sPath === undefined || (await target.assets.criStatus(k0sPath, deadline)) !== "loaded") return undefined;
    const paths = pathsWithChangedContent(hostFacts.files, inputs.files).filter(
        (path) => isContainerdDropIn(path) && valueChanges?.keptFiles.includes(path) !== true,
    );
    const files: SavedDropIn[] = [];
    for (const facts of await target.assets.statFiles(paths, deadline)) {
        const content = await target.readFile(facts.path, deadline);
        const markerEntry = recordedFiles(operation)[facts.path];
        files.push({ ...facts, content, markerEntry, isManaged: isManagedFile(operation, facts.path) });
    }
    return { k0sPath, files };
}

/** Waits until containerd responds. Returns undefined if it has loaded its CRI plugin. */
export const findCriProblem = stage(
    CRI_CHECK_STAGE,
    2 * COMMAND_SECONDS,
    async ({ target }: HostOperation, k0sPath: string, deadline: Deadline) => {
        // The other half is for the last poll.
        const startDeadline = deadline.within(deadline.remaining / 2);
        const poll = async (): Promise<PollResult<string | undefined>> => {
            const status = await target.assets.criStatus(k0sPath, deadline);
            if (status === "loaded") return { done: undefined };
            if (status === "failed") return { done: "containerd's CRI plugin does not load" };
            const reason = "containerd does not respond";
            return startDeadline.expired ? { done: reason } : { pendingReason: reason };
        };
        return stageValue(await waitFor({ stage: CRI_CHECK_STAGE, host: target.address, deadline, poll }));
    },
);

/** Also restores the marker's entries, and waits until the CRI plugin has loaded. */
export const restoreDropIns = loggedStage(
    RESTORE_STAGE,
    2 * COMMAND_SECONDS,
    async (operation: HostOperation, { k0sPath, files }: SavedDropIns, deadline: Deadline) => {
        const { target, heldLock } = operation;
        const pathsOf = (isManaged: boolean): string[] =>
            files.filter((file) => file.isManaged === isManaged).map(({ path }) => path);
        const entries = { ...recordedFiles(operation) };
        for (const { path, markerEntry } of files) if (markerEntry !== undefined) entries[path] = markerEntry;
        await heldLock.assertHeld();
        // As for any managed file, the marker lists it before it is written, and until it has been deleted.
        await recordManagedFiles(operation, entries, { files: pathsOf(true) }, deadline);
        for (const { content, ...file } of files) {
            if (content === undefined) await target.removeFiles([file.path], deadline);
            else {
                await target.writeFile(file.path, content, file.mode, deadline);
                await target.assets.setOwnerAndMode([file], deadline);
            }
        }
        const unrecorded = files.filter(({ markerEntry }) => markerEntry === undefined).map(({ path }) => path);
        const oldEntries = Object.fromEntries(Object.entries(entries).filter(([path]) => !unrecorded.includes(path)));
        await recordManagedFiles(operation, oldEntries, { deletedPaths: pathsOf(false) }, deadline);
        // k0s restarts containerd again.
        const poll = async (): Promise<PollResult<undefined>> =>
            (await target.assets.criStatus(k0sPath, deadline)) === "loaded"
                ? { done: undefined }
                : { pendingReason: "containerd's CRI plugin has not loaded" };
        await waitFor({ stage: RESTORE_STAGE, host: target.address, deadline, poll });
    },
    { runsAfterEngineExit: true },
);
