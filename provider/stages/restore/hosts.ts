/**
 * The steps of `pulumi-mke restore` that change hosts. A restore rebuilds the cluster from a backup (`archive`) on one
 * controller, say c1. The old cluster must not run alongside, so the surviving controllers c2 and c3 are "fenced":
 * their k0s service is removed and their etcd data is moved aside.
 *
 * In each step, `target` is the host that the step runs on.
 */
import { createHash } from "node:crypto";
import { Readable } from "node:stream";
import { setImmediate } from "node:timers/promises";
import { readChunks } from "../../adapters/backup/bytes";
import type { TarEntry } from "../../adapters/backup/tar";
import { CONFIG_PATH } from "../../adapters/k0s/paths";
import { buildRestoredFlags } from "../../adapters/k0s/restored-flags";
import type { Deadline } from "../../basics/deadline";
import { RefusedError } from "../../basics/errors";
import { formatCount, formatList } from "../../basics/text";
import { etcdArchitectureFlags } from "../../decide/host/etcd-architecture";
import { formerControllerAddresses } from "../../decide/backups/plan-restore";
import { normalizeAddress, haveCommonAddress } from "../../model/addresses";
import { PRESERVE_DIRECTORY, TEMPORARY_PREFIX } from "../../model/machine/directory-entries";
import { RESTORE_CLAIMS_DIRECTORY, RESTORED_OWNER } from "../../model/recovery/restore";
import { parentDirectories, isManagedFile } from "../files/copy-files";
import { refuseUnknownOwners } from "../files/owners";
import type { HostContext } from "../operation";
import { getCreatedItems, writeHostMarker, recordCreatedItems } from "../record-operation";
import { runK0sInstall, writeBlankToken, writeJoinGuard } from "../service/install-service";
import { loggedStage, nothingToDo, stage } from "../stage";
import { COMMAND_SECONDS } from "../timing";
import type { RestoreContext } from "./restore-context";
import { activeBundlePath, previousBundlePath } from "../../model/machine/image-bundles";
import { sha256OfInput } from "../files/managed-files";
import { hasHook } from "../hooks";

const CHECK_FILES_STAGE = "checking the backup's files";
/** Created in the data directory, whose free space the plan has checked. */
const UPLOAD_DIRECTORY = `${TEMPORARY_PREFIX}restoring`;

/**
 * Announces the restore on a surviving host by writing a "claim": an empty file named after the address of the
 * controller being restored. Restoring on both c1 and c2 would split the cluster. The claim lets a concurrent or later
 * restore on c2 detect the restore on c1.
 */
export const writeRestoreClaim = stage(
    "announcing the restore",
    COMMAND_SECONDS,
    async ({ target }: HostContext, { archive, plan }: RestoreContext, deadline: Deadline) => {
        const directory = `${RESTORE_CLAIMS_DIRECTORY}/${archive.facts.clusterId}`;
        await target.writeFile(`${directory}/${normalizeAddress(plan.peerAddress)}`, "", 0o600, deadline);
    },
);

/**
 * Deletes the claims that name controllers which are now gone or fenced, so that they cannot affect a later restore.
 */
export async function deleteOldRestoreClaims(
    { target }: HostContext,
    { archive, plan }: RestoreContext,
    deadline: Deadline,
): Promise<void> {
    const claims = await target.assets.listFiles(`${RESTORE_CLAIMS_DIRECTORY}/${archive.facts.clusterId}`, deadline);
    const oldAddresses = formerControllerAddresses(plan).flat();
    const obsoleteClaims = claims.filter((path) =>
        haveCommonAddress([path.slice(path.lastIndexOf("/") + 1)], oldAddresses),
    );
    if (obsoleteClaims.length > 0) await target.removeFiles(obsoleteClaims, deadline);
}

export const moveEtcdDataAside = loggedStage(
    "moving the etcd data aside",
    ({ timeouts }) => timeouts.backup,
    async ({ target, inputs }: HostContext, deadline: Deadline) => {
        const preservedPath = await target.fence(inputs.dataDir, PRESERVE_DIRECTORY, deadline);
        return preservedPath === undefined ? nothingToDo("the host has no etcd data") : `kept in ${preservedPath}`;
    },
);

/** Writes the marker with the restore as the host's owner. `undefined` means that it lists no unfinished operation. */
export const recordRestore = stage(
    "recording the operation",
    COMMAND_SECONDS,
    (restoration: RestoreContext, deadline: Deadline) => writeHostMarker(restoration, undefined, deadline),
);

/**
 * Marks the restore as complete by changing the marker's owner to the placeholder `RESTORED_OWNER`. The first Pulumi
 * resource that lists the host may then take the host over.
 */
export const markRestoreComplete = stage(
    "recording the restored cluster",
    COMMAND_SECONDS,
    (restoration: RestoreContext, deadline: Deadline) =>
        writeHostMarker(
            { ...restoration, inputs: { ...restoration.inputs, owner: RESTORED_OWNER } },
            undefined,
            deadline,
        ),
);

/**
 * Uploads the backup and runs `k0s restore`. k0s reads the etcd peer address from the k0s.yaml in the archive, so the
 * archive is repacked with this host's k0s.yaml.
 */
export const unpackBackup = loggedStage(
    "restoring the backup",
    ({ timeouts }) => timeouts.backup,
    async ({ target, inputs, archive, plan, peerAddress }: RestoreContext, deadline: Deadline) => {
        const config = (await target.readFile(CONFIG_PATH, deadline))?.toString() ?? "";
        const file = {
            path: `${inputs.dataDir}/${UPLOAD_DIRECTORY}/backup.tar.gz`,
            mode: 0o600,
            user: "0",
            group: "0",
            // Allow overwriting an existing file.
            isNew: false,
        };
        await target.putFile(
            file,
            archive.repack(config, { peerAddress, externalHost: plan.settings.externalHost }),
            {},
            deadline,
        );
        await target.restore(
            { k0sPath: inputs.k0s.installPath, dataDir: inputs.dataDir, archive: file.path },
            deadline,
        );
    },
);

/**
 * Lists the backup's additional files: those that k0s.yaml refers to, and container image archives (`bundles`). Omits
 * the paths in the node's `files` input, because that input takes precedence over the backup.
 *
 * After an upgrade, that input has the new version's bundle, which may have the old one's path. The restored k0s needs
 * the old bundle, which therefore gets another name.
 */
async function archivedFiles({ archive, inputs }: RestoreContext): Promise<TarEntry[]> {
    const bundles = new Map(
        archive.bundles.map((entry) => [activeBundlePath(`${inputs.dataDir}/${entry.path}`), entry]),
    );
    for (const [path, file] of Object.entries(inputs.files)) {
        const entry = bundles.get(path);
        if (entry === undefined || bundles.has(previousBundlePath(path))) continue;
        if ((await sha256Of(entry)) !== (await sha256OfInput(path, file))) bundles.set(previousBundlePath(path), entry);
    }
    const files = [...archive.files, ...[...bundles].map(([path, entry]) => ({ ...entry, path }))];
    return files.filter(({ path }) => !(path in inputs.files));
}

/**
 * Returns the backup's files that are absent from the host or differ there. Throws if restoring them would overwrite a
 * file that pulumi-mke did not create.
 */
async function findFilesToUpload(restoration: RestoreContext, deadline: Deadline): Promise<TarEntry[]> {
    const { target } = restoration;
    const files = (await archivedFiles(restoration)).filter(({ content }) => content !== undefined);
    const hostFiles =
        files.length === 0
            ? []
            : await target.assets.statFiles(
                  files.map(({ path }) => path),
                  deadline,
              );
    const filesToUpload: TarEntry[] = [];
    for (const [index, file] of files.entries()) {
        const checksum = hostFiles[index]?.sha256;
        if (checksum === undefined || checksum !== (await sha256Of(file))) filesToUpload.push(file);
    }
    const conflictingFiles = filesToUpload.filter(
        (file) => hostFiles[files.indexOf(file)]?.kind !== "absent" && !isManagedFile(restoration, file.path),
    );
    if (conflictingFiles.length === 0) return filesToUpload;
    throw new RefusedError({
        stage: CHECK_FILES_STAGE,
        host: target.address,
        what: "the backup would overwrite files that pulumi-mke did not create",
        evidence: formatList(conflictingFiles.map(({ path }) => path)),
        advice: "Move them away, then run the command again.",
    });
}

/** Yields between chunks, so that hashing a bundle of several GB does not block SSH keepalives. */
async function sha256Of({ content = Buffer.alloc(0), sha256 }: TarEntry): Promise<string> {
    if (sha256 !== undefined) return sha256;
    const hash = createHash("sha256");
    for (const chunk of readChunks(content)) await setImmediate(hash.update(chunk));
    return hash.digest("hex");
}

/** Fails early if a file of the backup conflicts with a file on the host, or its user or group is unknown there. */
export const checkArchivedFiles = stage(
    CHECK_FILES_STAGE,
    ({ timeouts }) => timeouts.files,
    async (restoration: RestoreContext, deadline: Deadline) => {
        const filesToUpload = await findFilesToUpload(restoration, deadline);
        // Skip the owner check if a `beforeAdd` hook may still create the users.
        if (hasHook(restoration, "beforeAdd")) return;
        await refuseUnknownOwners(restoration, filesToUpload, CHECK_FILES_STAGE, deadline);
    },
);

/** Uploads the files as root, because their real owners may not exist until `k0s install` has created them. */
export const uploadArchivedFiles = loggedStage(
    "copying the backup's files",
    ({ timeouts }) => timeouts.files,
    async (restoration: RestoreContext, deadline: Deadline) => {
        const { target } = restoration;
        const files = await findFilesToUpload(restoration, deadline);
        if (files.length === 0) return nothingToDo("up to date");
        const paths = files.map(({ path }) => path);
        const parentStats = await target.assets.statFiles([...new Set(paths.flatMap(parentDirectories))], deadline);
        const directories = parentStats.filter(({ kind }) => kind === "absent").map(({ path }) => path);
        await recordCreatedItems(restoration, { files: paths, directories }, deadline);
        await target.assets.makeDirectories(
            directories.map((path) => ({ path, mode: 0o755 })),
            deadline,
        );
        for (const { path, mode, content = Buffer.alloc(0) } of files) {
            const file = { path, mode, user: "0", group: "0", isNew: false };
            await target.putFile(file, Readable.from(readChunks(content)), { size: content.length }, deadline);
        }
        return formatCount(files.length, "file");
    },
);

/** Applies the backup's owners and modes, but only to the paths that the marker lists as created by pulumi-mke. */
export const chownArchivedFiles = stage(
    "setting file ownership",
    COMMAND_SECONDS,
    async (restoration: RestoreContext, deadline: Deadline) => {
        const { target } = restoration;
        const { files = [], directories = [] } = getCreatedItems(restoration) ?? {};
        const createdEntries = (await archivedFiles(restoration)).filter(({ path }) =>
            [...files, ...directories].includes(path),
        );
        if (createdEntries.length > 0) await target.assets.setOwnerAndMode(createdEntries, deadline);
    },
);

/** The flags of the restored controller's service, which include those inherited from the backup. */
export function restoredFlagsOf({ inputs, peerAddress, archive }: RestoreContext): string[] {
    return buildRestoredFlags(inputs, peerAddress, archive.flags);
}

/**
 * Installs the k0s controller service. The first call passes `withKubelet: false`, because the restored data still
 * contains the old controllers' Nodes and API addresses. A kubelet could take over such a Node, and the node-local load
 * balancer would be stuck with the old addresses. If the node's role includes a kubelet, a second call enables the
 * kubelet after those Nodes and addresses are gone.
 */
export const installRestoredService = stage(
    "installing k0s",
    COMMAND_SECONDS,
    async (restoration: RestoreContext, { withKubelet }: { withKubelet: boolean }, deadline: Deadline) => {
        const { inputs, hostFacts, target } = restoration;
        const flags = restoredFlagsOf(restoration).filter((flag) => withKubelet || flag !== "--enable-worker");
        const isInstalled = (await target.serviceState("controller", deadline)) !== undefined;
        // With a placeholder join token, k0s fails instead of creating a new cluster if its etcd data is missing.
        await writeBlankToken(restoration, deadline);
        // The join guard is a systemd drop-in. It keeps k0s from starting if etcd has a database but no write-ahead
        // log.
        await writeJoinGuard(restoration, deadline);
        const extraFlags = [
            ...etcdArchitectureFlags(inputs.role, hostFacts.arch, flags),
            ...(isInstalled ? ["--force"] : []),
        ];
        await runK0sInstall(restoration, [...flags, ...extraFlags], deadline);
    },
);
