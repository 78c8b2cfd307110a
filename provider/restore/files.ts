/**
 * Decides which files a controller that is restored from a backup gets from the backup, and which from its `files`
 * input. The API server's EncryptionConfiguration needs special care, because its keys decrypt the restored data.
 */
import { posix } from "node:path";
import { bestEffort } from "../basics/best-effort";
import type { Archive } from "../adapters/backup/archive";
import { toBuffer } from "../adapters/backup/bytes";
import type { TarEntry } from "../adapters/backup/tar";
import { parseEncryptionKeys, findEncryptionConfigPath } from "../adapters/k0s/encryption";
import { isCreatedByK0s, referencesIn } from "../adapters/k0s/file-references";
import { readHostFileText } from "../adapters/local/check-file";
import type { EncryptionKeySources } from "../decide/backups/restore-types";
import { lastFlagValue, DATA_DIR } from "../model/machine/flags";
import type { NodeInputs } from "../model/inputs";

export interface RestoredFiles {
    /** The backup's files, with its EncryptionConfiguration at the path that the restored k0s.yaml names. */
    readonly backupFiles: readonly TarEntry[];
    /**
     * The `files` input, without its EncryptionConfiguration if the backup has one. Input files overwrite the backup's
     * files, so that entry would replace the keys that decrypt the restored data.
     */
    readonly inputFiles: NodeInputs["files"];
    /** Files that the restored k0s.yaml refers to, and that neither the backup nor the inputs provide. */
    readonly requiredPaths: readonly string[];
    /** undefined if the restored k0s.yaml names no EncryptionConfiguration. */
    readonly keys: EncryptionKeySources | undefined;
}

/** `config` is the k0s.yaml that the restored controller will use. It may differ from the backup's `archive.config`. */
export async function selectRestoredFiles(
    archive: Archive,
    { files }: NodeInputs,
    config: unknown,
): Promise<RestoredFiles> {
    const encryptionPath = findEncryptionConfigPath(config);
    const backupEncryptionFile = archive.files.find((file) => file.path === findEncryptionConfigPath(archive.config));
    const relocatedFile =
        backupEncryptionFile === undefined || encryptionPath === undefined
            ? undefined
            : { ...backupEncryptionFile, path: encryptionPath };
    // The backup's EncryptionConfiguration replaces any other file at its new path.
    const backupFiles = archive.files.filter(({ path }) => path !== relocatedFile?.path);
    if (relocatedFile !== undefined) backupFiles.push(relocatedFile);
    const inputFiles = Object.fromEntries(Object.entries(files).filter(([path]) => path !== relocatedFile?.path));

    const dataDir = lastFlagValue(archive.flags, "--data-dir") ?? DATA_DIR;
    const isProvided = (filePath: string): boolean =>
        filePath in inputFiles ||
        backupFiles.some((file) => file.path === filePath) ||
        isCreatedByK0s(filePath, dataDir) ||
        archive.dataFile(posix.relative(dataDir, filePath)) !== undefined;
    const requiredPaths = referencesIn(config)
        .filter(({ path, use }) => use === "input" && !isProvided(path))
        .map(({ path }) => path);
    if (encryptionPath === undefined) return { backupFiles, inputFiles, requiredPaths, keys: undefined };

    const inputEncryptionFile = files[encryptionPath];
    // Ignore a read error here: `refuseInvalidLocalSources` reports it later.
    const inputText = inputEncryptionFile && (await bestEffort(readHostFileText(inputEncryptionFile)));
    const backupText = backupEncryptionFile && toBuffer(backupEncryptionFile.content).toString();
    const keys = {
        path: encryptionPath,
        backup: backupText === undefined ? undefined : parseEncryptionKeys(backupText),
        inputs: inputText === undefined ? undefined : parseEncryptionKeys(inputText),
        isOverridden: backupText !== undefined && inputText !== undefined && inputText !== backupText,
    };
    return { backupFiles, inputFiles, requiredPaths, keys };
}
