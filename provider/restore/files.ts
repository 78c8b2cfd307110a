/** Which files the restored controller gets from the backup, and which from the inputs. */
import { posix } from "node:path";
import type { Archive } from "../adapters/backup/archive";
import { bufferOf } from "../adapters/backup/bytes";
import type { Entry } from "../adapters/backup/tar";
import { encryptionKeysIn, encryptionPathIn } from "../adapters/k0s/encryption";
import { isCreatedByK0s, referencesIn } from "../adapters/k0s/references";
import { textOfFile } from "../adapters/local/check-file";
import { DATA_DIR } from "../decide/host/directories";
import type { KeySource } from "../decide/plans/restore-types";
import { flagValue } from "../model/flags";
import type { NodeInputs } from "../model/inputs";

export interface RestoredFiles {
    /** The backup's files, with its EncryptionConfiguration at the path that the restored k0s.yaml names. */
    readonly archived: readonly Entry[];
    /**
     * The `files` input. These files override the backup's, so the EncryptionConfiguration is left out if the backup
     * has its own.
     */
    readonly given: NodeInputs["files"];
    /** Files that the restored k0s.yaml refers to, and that neither the backup nor the inputs provide. */
    readonly required: readonly string[];
    /** undefined if the restored k0s.yaml names no EncryptionConfiguration. */
    readonly keys: KeySource | undefined;
}

export async function restoredFiles(archive: Archive, { files }: NodeInputs, config: unknown): Promise<RestoredFiles> {
    const path = encryptionPathIn(config);
    const own = archive.files.find((file) => file.path === encryptionPathIn(archive.config));
    const moved = own === undefined || path === undefined ? [] : [{ ...own, path }];
    const archived = [...archive.files.filter((file) => !moved.some((one) => one.path === file.path)), ...moved];
    const given = Object.fromEntries(Object.entries(files).filter(([name]) => !moved.some((one) => one.path === name)));

    const dataDir = flagValue(archive.flags, "--data-dir") ?? DATA_DIR;
    const isProvided = (name: string): boolean =>
        name in given ||
        archived.some((file) => file.path === name) ||
        isCreatedByK0s(name, dataDir) ||
        archive.dataFile(posix.relative(dataDir, name)) !== undefined;
    const required = referencesIn(config).flatMap(({ path, use }) =>
        use === "input" && !isProvided(path) ? [path] : [],
    );
    if (path === undefined) return { archived, given, required, keys: undefined };

    // Ignore a read error here: `refuseInvalidLocalSources` reports it later.
    const text = files[path] && (await textOfFile(files[path]).catch(() => undefined));
    const keys = {
        path,
        backup: own && encryptionKeysIn(bufferOf(own.content).toString()),
        inputs: text === undefined ? undefined : encryptionKeysIn(text),
        isOverridden: own !== undefined && text !== undefined && text !== bufferOf(own.content).toString(),
    };
    return { archived, given, required, keys };
}
