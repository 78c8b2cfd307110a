import type { Readable } from "node:stream";
import type { Deadline } from "../basics/deadline";
import type { BackupInputs } from "./inputs";

/** What a run remembers of its backups of one cluster. */
export interface RunBackups {
    /** The first archive that the run left on a controller. Pruning spares it, and removals copy it to their helper. */
    first?: HostedArchive | undefined;
    /** The latest backup, if it followed a membership change. */
    reusable?: ReusableBackup | undefined;
}

export interface StoredArchive {
    readonly path: string;
    readonly size: number;
    readonly sha256: string;
    /** Absent if the archive is on the machine that runs Pulumi. */
    readonly host?: ArchiveHost;
}

export interface HostedArchive extends StoredArchive {
    readonly host: ArchiveHost;
}

/** The part of the host adapter that reads an archive back. */
export interface ArchiveHost {
    readonly address: string;
    exists(path: string, deadline: Deadline): Promise<boolean>;
    openFile(path: string, deadline: Deadline): Promise<{ readonly content: Readable }>;
}

/** The circumstances in which a backup starts. */
export interface BackupContext {
    readonly settings: BackupInputs;
    readonly memberIds: readonly bigint[];
    /** Milliseconds since 1970. */
    readonly time: number;
}

export interface ReusableBackup extends BackupContext {
    readonly archive: StoredArchive;
    /** It followed the first controller's join, so this run created the cluster. */
    readonly isOfNewCluster: boolean;
}
