import { createHash, type Hash } from "node:crypto";
import { posix } from "node:path";
import { Transform } from "node:stream";
import { pipeline } from "node:stream/promises";
import { reportedElsewhere } from "../../basics/best-effort";
import type { BackupArchive, BackupRequest } from "../../adapters/host";
import { encryptWithPassphrase } from "../../adapters/local/age";
import { LocalDirectory } from "../../adapters/local/local-directory";
import { urlHost } from "../../model/addresses";
import type { Deadline } from "../../basics/deadline";
import { ConnectionError, recover } from "../../basics/errors";
import { formatCompactTime, formatMiB } from "../../basics/text";
import type { SurvivorConnection } from "../../cluster/survivor";
import type { StoredArchive } from "../../model/recovery/backups";
import type { BackupInputs, NodeInputs } from "../../model/inputs";
import type { Operation } from "../operation";
import { listReferencedPaths } from "../files/referenced-files";

const STAGE = "backing up";

/** Where a controller stores backups. Neither `k0s reset` nor the cleanup after it removes it: see move-backups.ts. */
export const BACKUP_DIRECTORY = "/var/lib/pulumi-mke/backups";
/** How many archives are kept in `BACKUP_DIRECTORY`, besides the first of the current Pulumi run (safety.md 23). */
const BACKUPS_KEPT = 5;

/** The change that a backup belongs to, and whether the backup precedes or follows it. */
export interface BackupTrigger {
    readonly when: "before" | "after";
    /** `destroy`: the last controller's removal. `backup…`: no change; a user requested the backup. */
    readonly change: "add" | "remove" | "destroy" | "upgrade" | "reboot" | "backup" | "backup-no-quorum";
    readonly newBundles?: BackupRequest["newBundles"];
}

/** Backups before or after a membership change omit the image bundles, which the remaining controllers still have. */
export function isMembershipChange(change: BackupTrigger["change"]): boolean {
    return change === "add" || change === "remove";
}

function fileNamePart(change: BackupTrigger["change"]): string {
    return change === "destroy" ? "remove" : change;
}

/** What a backup needs of an operation. */
type BackupOperation = Pick<Operation, "log" | "nodeName"> & {
    readonly cluster: SurvivorConnection;
    readonly inputs: Pick<NodeInputs, "backup">;
};

type ArchiveStorage = Pick<BackupRequest, "keep" | "protectedArchive"> & { readonly bundles: "copy" | "include" };

/**
 * Takes a backup and leaves it on the helper: the controller through which the operation accesses the cluster. The name
 * is `<time>-<node>-<before|after>-<change>.tar.gz`, by the helper's clock.
 */
export async function backUpOnHelper(
    operation: Operation,
    trigger: BackupTrigger,
    deadline: Deadline,
): Promise<StoredArchive> {
    const { backups, cluster } = operation;
    const storage: ArchiveStorage = {
        keep: BACKUPS_KEPT,
        protectedArchive: backups.firstArchivePath,
        // Compressing the bundles would delay the upgrade.
        bundles: trigger.change === "upgrade" ? "copy" : "include",
    };
    const { path, size, sha256, bundles } = await createArchive(operation, trigger, storage, deadline);
    backups.firstArchivePath ??= path;
    return { path, size, sha256, bundles, host: cluster.helperController };
}

/** Location and size, for the log. */
export function describeArchive({ host, path, size, bundles: [bundle] = [] }: StoredArchive): string {
    const note = bundle ? `; its image bundles are beside it, so copy ${posix.dirname(bundle.path)} with it` : "";
    return `${host === undefined ? "" : `${urlHost(host.address)}:`}${path} (${formatMiB(size)}${note})`;
}

/**
 * Streams a backup to the local machine, encrypted unless the user opts out. The helper keeps no copy. The file is
 * named as in MKE 4 "Add nodes", with the time and node added: `<time>-<node>-<add|remove>.tar.gz.age`. A backup taken
 * after the change has the prefix `post_`.
 */
export async function backUpToDirectory(
    operation: BackupOperation,
    trigger: BackupTrigger,
    directory: string,
    deadline: Deadline,
): Promise<StoredArchive> {
    const { inputs, cluster, nodeName } = operation;
    const localDirectory = new LocalDirectory(directory, "backup.directory", STAGE);
    await localDirectory.prepare();
    // A downloaded archive must outlive the controller, so it cannot rely on copies of the bundles there.
    const archive = await createArchive(operation, trigger, { keep: 0, bundles: "include" }, deadline);
    try {
        await localDirectory.requireSpace(archive.size);
        const { content } = await cluster.helperController.openFile(archive.path, deadline);
        const verifiedStream = new ChecksumVerifier(archive, cluster.helperController.address);
        // Either stream may fail before reading starts, so prevent unhandled errors. The reader still sees the failure.
        verifiedStream.on("error", () => undefined);
        void reportedElsewhere(pipeline(content, verifiedStream));
        const name = localArchiveName(trigger, nodeName, inputs.backup, new Date());
        const { passphrase } = inputs.backup;
        const path = await localDirectory.createFile(
            name,
            passphrase === undefined ? verifiedStream : await encryptWithPassphrase(verifiedStream, passphrase),
        );
        return { path, size: archive.size, sha256: archive.sha256 };
    } finally {
        // If the connection is broken, the next backup removes the file instead.
        await recover(cluster.helperController.removeFiles([archive.path], deadline), "any", () => undefined);
    }
}

async function createArchive(
    { cluster, log, nodeName }: BackupOperation,
    { when, change, newBundles }: BackupTrigger,
    storage: ArchiveStorage,
    deadline: Deadline,
): Promise<BackupArchive> {
    const { helperController, helperControllerFacts, config } = cluster;
    const { clusterId, caFingerprint, k0sVersion } = helperControllerFacts;
    const archive = await helperController.backUp(
        {
            k0sPath: await cluster.locateBinary(deadline),
            dataDir: helperControllerFacts.dataDir,
            directory: BACKUP_DIRECTORY,
            name: `${nodeName}-${when}-${fileNamePart(change)}`,
            ...storage,
            files: await listReferencedPaths(helperController, config, helperControllerFacts.dataDir, deadline),
            bundles: isMembershipChange(change) ? "omit" : storage.bundles,
            newBundles,
            manifest: { version: 1, clusterId, caFingerprint, k0sVersion },
        },
        deadline,
    );
    for (const path of archive.missingFiles)
        log.warn(`the backup omits ${path}: k0s.yaml refers to it, but it is missing or not a file`);
    return archive;
}

function localArchiveName({ when, change }: BackupTrigger, nodeName: string, backup: BackupInputs, now: Date): string {
    const time = formatCompactTime(now);
    const prefix = when === "after" ? "post_" : "";
    return `${prefix}${time}-${nodeName}-${fileNamePart(change)}.tar.gz${backup.passphrase === undefined ? "" : ".age"}`;
}

/** Passes an archive through, and fails at its end unless the checksum matches the helper's. */
class ChecksumVerifier extends Transform {
    private readonly hash: Hash = createHash("sha256");

    constructor(
        private readonly archive: BackupArchive,
        private readonly host: string,
    ) {
        super();
    }

    override _transform(chunk: Buffer, _encoding: string, done: (error: Error | null, chunk?: Buffer) => void): void {
        this.hash.update(chunk);
        done(null, chunk);
    }

    override _flush(done: (error: Error | null) => void): void {
        const isIntact = this.hash.digest("hex") === this.archive.sha256;
        const what = "the archive was damaged in transfer";
        done(isIntact ? null : new ConnectionError({ stage: STAGE, host: this.host, what }));
    }
}
