import type { BackupInputs } from "../inputs";

/** The backups of one cluster that the current Pulumi run has taken. */
export interface RunBackups {
    /** The first archive that this run stored on a controller. It is never pruned during the run, wherever it moves. */
    firstArchivePath?: string;
    /** The latest backup, if it was taken after an etcd membership change. The next change may reuse it. */
    reusableBackup?: ReusableBackup | undefined;
    /** Waits for the image imports that k0s works on during an upgrade's backup. They must pass before a restart. */
    pendingImports?: (() => Promise<void>)[];
}

export interface StoredFile {
    readonly path: string;
    /** Bytes. */
    readonly size: number;
    /** Hexadecimal. */
    readonly sha256: string;
}

/** Where the copy of an omitted image bundle is, relative to the archive's directory. backup.sh uses the same name. */
export function storedBundlePath({ sha256 }: Pick<StoredFile, "sha256">): string {
    return `bundles/${sha256}.tar`;
}

export interface StoredArchive extends StoredFile {
    /** The image bundles that are stored beside the archive instead of in it. */
    readonly bundles?: readonly StoredFile[];
    /** Absent if the archive is on the machine that runs Pulumi. */
    readonly host?: { readonly address: string };
}

/** The circumstances in which a backup starts. */
export interface BackupContext {
    readonly settings: BackupInputs;
    readonly memberIds: readonly bigint[];
    /** Milliseconds since 1970. */
    readonly startedAt: number;
}

export interface ReusableBackup extends BackupContext {
    readonly archive: StoredArchive;
    /** The backup was taken right after the first controller joined, so this run created the cluster. */
    readonly isOfNewCluster: boolean;
}
