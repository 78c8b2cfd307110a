/** An image bundle is an archive of container images on the host, which k0s imports into containerd. */
import { Deadline, waitFor } from "../../basics/deadline";
import { settleAll } from "../../basics/settle-all";
import { formatCount, formatList } from "../../basics/text";
import { runsContainerd } from "../../decide/host/drop-ins";
import type { HostFile, NodeInputs } from "../../model/inputs";
import {
    activeBundlePath,
    imageBundlesOf,
    isImageBundle,
    nextBundlePath,
    retiredBundlePath,
} from "../../model/machine/image-bundles";
import { desiredSha256 } from "../../model/options/files";
import { isManagedFile } from "../files/copy-files";
import { findWritePermissions } from "../files/replaceable-files";
import {
    bundlesInUse,
    findObsoleteFiles,
    isUnchangedSinceWritten,
    moveManagedFile,
    sha256OfInput,
    writeManagedFiles,
} from "../files/managed-files";
import { type InstallContext, type HostContext, type Operation, runsWorkloads } from "../operation";
import { ownerContextOf } from "../owner-context";
import { recordedFiles } from "../record-operation";
import { action, loggedStage, nothingToDo } from "../stage";
import { commandDeadline } from "../timing";

const STAGE = "waiting for the image import";

/**
 * The context for uploading a node's image bundles ahead of its upgrade. Undefined if there is no marker or no bundle.
 * No cluster lock is needed, because only the resource that owns the host writes these files.
 */
export function buildBundleUploadContext(machine: HostContext): InstallContext | undefined {
    const [context, files] = [ownerContextOf(machine), imageBundlesOf(machine.inputs)];
    if (context === undefined || Object.keys(files).length === 0) return undefined;
    return { ...context, wasAlreadyChanged: false, inputs: { ...context.inputs, files } };
}

/**
 * Uploads a node's bundles ahead of its upgrade, and returns their paths. A bundle that the running k0s still needs
 * keeps its path, so its images stay pinned and k0s does not import it again. Its successor waits beside it.
 */
export const copyBundlesEarly = action(async (receiver: InstallContext) => {
    const { inputs, hostFacts } = receiver;
    const files: Record<string, HostFile> = {};
    const awaitingTakeover = await findBundlesToTakeOver(receiver);
    for (const [path, file] of Object.entries(inputs.files)) {
        const replacesBundleInUse =
            isUnchangedSinceWritten(receiver, path) &&
            hostFacts.files?.[path]?.sum !== (await sha256OfInput(path, file)) &&
            (await bundlesInUse(receiver, [path], commandDeadline())).length > 0;
        files[replacesBundleInUse || awaitingTakeover.includes(path) ? nextBundlePath(path) : path] = file;
    }
    await writeManagedFiles({ ...receiver, inputs: { ...inputs, files } });
    return Object.keys(files);
}, writeManagedFiles.titles);

/**
 * The bundles of others that the node's own update will replace. If the node's previous `files` are unknown, that update
 * also decides whether it may.
 */
async function findBundlesToTakeOver(receiver: InstallContext): Promise<string[]> {
    const { inputs, target, previousFiles } = receiver;
    const deadline = Deadline.afterSeconds(inputs.timeouts.files, "timeouts.files");
    const paths = Object.keys(inputs.files).filter((path) => !isManagedFile(receiver, path));
    const existing = await target.assets.statFiles(paths, deadline);
    const permissions = await findWritePermissions(receiver, existing, deadline);
    const mayReplace = (index: number): boolean => previousFiles === undefined || permissions[index] === "copy-first";
    return existing
        .filter(
            ({ path, sha256 }, index) =>
                sha256 !== undefined && sha256 !== desiredSha256(inputs.files[path]) && mayReplace(index),
        )
        .map(({ path }) => path);
}

/**
 * Moves the old bundles to where k0s does not import them, because the kubelet starts only after every import. Call
 * right before the restart: k0s unpins their images, so only the bundles can bring those back.
 */
export async function retireOldBundles(operation: InstallContext, previousFiles: NodeInputs["files"]): Promise<void> {
    for (const path of findObsoleteFiles(operation, previousFiles))
        if (isImageBundle(path, operation.inputs) && path === activeBundlePath(path))
            await moveIfPresent(operation, path, retiredBundlePath(path));
}

/** Undoes `retireOldBundles`, so that the old k0s imports the images that may have been garbage collected since. */
export async function reinstateOldBundles(operation: InstallContext): Promise<void> {
    for (const path of findObsoleteFiles(operation, {})) {
        const activePath = activeBundlePath(path);
        if (activePath !== path && !(await operation.target.exists(activePath, commandDeadline())))
            await moveIfPresent(operation, path, activePath);
    }
}

/** True for a bundle that an unfinished upgrade has retired, even if it has been reinstated since. */
export function wasRetired(operation: InstallContext, path: string): boolean {
    return retiredBundlePath(activeBundlePath(path)) in recordedFiles(operation);
}

async function moveIfPresent(operation: InstallContext, from: string, to: string): Promise<void> {
    if (!(await operation.target.exists(from, commandDeadline()))) return;
    await operation.heldLock.assertHeld();
    await moveManagedFile(operation, from, to, commandDeadline());
}

/**
 * Returns the path of k0s if it is running its bundled containerd. Otherwise there is no import to wait for: a stopped
 * k0s imports its bundles when it starts.
 */
export function k0sPathIfContainerdRuns({
    inputs,
    kind,
    hostFacts: { units, status },
}: HostContext): string | undefined {
    const [binary, ...flags] = units[kind]?.args ?? [];
    const usesBundledContainerd = runsWorkloads({ inputs }) && runsContainerd({ flags });
    return usesBundledContainerd && status.state === "responding" ? binary : undefined;
}

/**
 * Waits until containerd's image labels show every bundle as imported. k0s itself reports a failed import only in its
 * log.
 */
export const waitForImageImport = loggedStage(
    STAGE,
    ({ timeouts }) => timeouts.ready,
    async (machine: HostContext, bundles: readonly string[], deadline: Deadline) => {
        const { target } = machine;
        const binary = k0sPathIfContainerdRuns(machine);
        if (binary === undefined) return nothingToDo("k0s is not running containerd");
        return waitFor({
            stage: STAGE,
            host: target.address,
            deadline,
            interval: 1000,
            advice: "Search k0s's log on the host for `OCI bundle`. Each file in the images directory must be an image archive; `touch` one to import it again.",
            poll: async () => {
                const { importedBundles } = await target.assets.listImages(binary, bundles, deadline);
                const missing = bundles.filter((path) => !importedBundles.includes(path));
                return missing.length === 0
                    ? { done: formatCount(bundles.length, "bundle") }
                    : { pendingReason: `containerd has no image from ${formatList(missing)}` };
            },
        });
    },
);

/** Completes the waits that the preparation of an upgrade has postponed until after the backup. */
export async function waitForPendingImports({ backups }: Pick<Operation, "backups">): Promise<void> {
    await settleAll(...(backups.pendingImports ?? []).map((wait) => wait()));
    backups.pendingImports = [];
}
