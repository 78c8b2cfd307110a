/** Saves the containerd drop-ins that an update changes on the host, so that this run or the next can restore them. */
import type { FileFacts } from "../../adapters/host/host-assets";
import type { Deadline } from "../../basics/deadline";
import { pathsWithChangedContent } from "../../decide/host/file-drift";
import { isRecordedAs } from "../../model/machine/recorded-files";
import { SAVED_DROP_INS_PATH, type SavedDropIn } from "../../model/machine/saved-drop-ins";
import { parseJsonObject } from "../../model/raw-object";
import { isContainerdDropIn } from "../../model/versions/upgrade";
import type { HostContext, HostOperation } from "../operation";
import { currentMarker, recordedFiles, recordManagedFiles, updateMarker } from "../record-operation";
import { loggedStage } from "../stage";
import { COMMAND_SECONDS, commandDeadline } from "../timing";
import { k0sPathIfContainerdRuns } from "../upgrade/image-bundles";
import { isManagedFile } from "./copy-files";
import { writeSavedFile } from "./saved-file";

export function hasSavedDropIns(host: HostContext): boolean {
    return currentMarker(host).hasSavedDropIns === true;
}

export async function readSavedDropIns(host: HostContext): Promise<readonly SavedDropIn[]> {
    if (!hasSavedDropIns(host)) return [];
    const { files } = parseJsonObject((await host.target.readFile(SAVED_DROP_INS_PATH, commandDeadline()))?.toString());
    return Array.isArray(files) ? (files as SavedDropIn[]) : [];
}

/** Call before writing `files`. Saves nothing if the CRI plugin has failed for a reason other than an unfinished update. */
export async function saveDropIns(operation: HostOperation): Promise<void> {
    const { target, hostFacts, inputs, valueChanges } = operation;
    const deadline = commandDeadline();
    const k0sPath = k0sPathIfContainerdRuns(operation);
    const isLoaded = k0sPath !== undefined && (await target.assets.criStatus(k0sPath, deadline)) === "loaded";
    if (!isLoaded && !hasSavedDropIns(operation)) return;
    const saved = new Map((await readSavedDropIns(operation)).map((file) => [file.path, file]));
    const paths = pathsWithChangedContent(hostFacts.files, inputs.files).filter(
        (path) => isContainerdDropIn(path) && valueChanges?.keptFiles.includes(path) !== true,
    );
    for (const facts of await target.assets.statFiles(paths, deadline)) {
        const { path, sha256 } = facts;
        const earlier = saved.get(path);
        // Only an administrator's repair replaces what an unfinished update has saved.
        const isRepaired = isLoaded && sha256 !== undefined && !isRecordedAs(recordedFiles(operation), path, sha256);
        if (earlier !== undefined && !isRepaired) continue;
        const record = { isManaged: isManagedFile(operation, path), markerEntry: recordedFiles(operation)[path] };
        saved.set(path, { ...(earlier ?? record), ...(await readDropIn(operation, facts, deadline)) });
    }
    if (saved.size === 0) return;
    await target.writeFile(SAVED_DROP_INS_PATH, JSON.stringify({ files: [...saved.values()] }), 0o600, deadline);
    await updateMarker(operation, { hasSavedDropIns: true }, deadline);
}

export async function discardSavedDropIns(operation: HostOperation): Promise<void> {
    if (!hasSavedDropIns(operation)) return;
    await operation.target.removeFiles([SAVED_DROP_INS_PATH], commandDeadline());
    await updateMarker(operation, { hasSavedDropIns: undefined }, commandDeadline());
}

/** Also restores the marker's entries. k0s then restarts containerd. */
export const restoreDropIns = loggedStage(
    "restoring containerd drop-ins",
    COMMAND_SECONDS,
    async (operation: HostOperation, files: readonly SavedDropIn[], deadline: Deadline) => {
        const pathsOf = (isManaged: boolean): string[] =>
            files.filter((file) => file.isManaged === isManaged).map(({ path }) => path);
        const entries = { ...recordedFiles(operation) };
        for (const { path, markerEntry } of files) if (markerEntry !== undefined) entries[path] = markerEntry;
        await operation.heldLock.assertHeld();
        // As for any managed file, the marker lists it before it is written, and until it has been deleted.
        await recordManagedFiles(operation, entries, { files: pathsOf(true) }, deadline);
        for (const file of files) await writeSavedFile(operation, file, deadline);
        const unrecorded = files.filter(({ markerEntry }) => markerEntry === undefined).map(({ path }) => path);
        const oldEntries = Object.fromEntries(Object.entries(entries).filter(([path]) => !unrecorded.includes(path)));
        await recordManagedFiles(operation, oldEntries, { deletedPaths: pathsOf(false) }, deadline);
    },
    { runsAfterEngineExit: true },
);

/** Writes one of the new drop-ins again as it is, because nothing else makes k0s restart only containerd. */
export async function touchDropIn(operation: HostOperation, files: readonly SavedDropIn[]): Promise<void> {
    const deadline = commandDeadline();
    const paths = files.map(({ path }) => path);
    const facts = (await operation.target.assets.statFiles(paths, deadline)).find(({ kind }) => kind === "file");
    if (facts === undefined) return;
    await operation.heldLock.assertHeld();
    await writeSavedFile(operation, await readDropIn(operation, facts, deadline), deadline);
}

type DropInFile = Omit<SavedDropIn, "isManaged" | "markerEntry">;

async function readDropIn({ target }: HostContext, facts: FileFacts, deadline: Deadline): Promise<DropInFile> {
    const { path, mode, user, group } = facts;
    return { path, mode, user, group, base64: (await target.readFile(path, deadline))?.toString("base64") };
}
