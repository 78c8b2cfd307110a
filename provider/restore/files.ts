/** Which files the restored controller gets from the backup, and which from the inputs. */
import { posix } from "node:path";
import type { Archive } from "../adapters/backup/archive";
import { toBuffer } from "../adapters/backup/bytes";
import type { TarEntry } from "../adapters/backup/tar";
import { parseEncryptionKeys, findEncryptionConfigPath } from "../adapters/k0s/encryption";
import { isCreatedByK0s, referencesIn } from "../adapters/k0s/file-references";
import { readHostFileText } from "../adapters/local/check-file";
import { DATA_DIR } from "../decide/host/directories";
import type { EncryptionKeySources } from "../decide/plans/restore-types";
import { lastFlagValue } from "../model/flags";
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

export async function selectRestoredFiles(
    archive: Archive,
    { files }: NodeInputs,
    config: unknown,
): Promise<RestoredFiles> {
    const path = findEncryptionConfigPath(config);
    const backupEncryptionFile = archive.files.find((file) => file.path === findEncryptionConfigPath(archive.config));
    const relocatedFiles =
        backupEncryptionFile === undefined || path === undefined ? [] : [{ ...backupEncryptionFile, path }];
    const backupFiles = [
        ...archive.files.filter((file) => !relocatedFiles.some((relocated) => relocated.path === file.path)),
        ...relocatedFiles,
    ];
    const inputFiles = Object.fromEntries(
        Object.entries(files).filter(([filePath]) => !relocatedFiles.some((relocated) => relocated.path === filePath)),
    );

    const dataDir = lastFlagValue(archive.flags, "--data-dir") ?? DATA_DIR;
    const isProvided = (filePath: string): boolean =>
        filePath in inputFiles ||
        backupFiles.some((file) => file.path === filePath) ||
        isCreatedByK0s(filePath, dataDir) ||
        archive.dataFile(posix.relative(dataDir, filePath)) !== undefined;
    const requiredPaths = referencesIn(config).flatMap(({ path, use }) =>
        use === "input" && !isProvided(path) ? [path] : [],
    );
    if (path === undefined) return { backupFiles, inputFiles, requiredPaths, keys: undefined };

    // Ignore a read error here: `refuseInvalidLocalSources` reports it later.
    const inputEncryptionConfig = files[path] && (await readHostFileText(files[path]).catch(() => undefined));
    const keys = {
        path,
        backup: backupEncryptionFile && parseEncryptionKeys(toBuffer(backupEncryptionFile.content).toString()),
        inputs: inputEncryptionConfig === undefined ? undefined : parseEncryptionKeys(inputEncryptionConfig),
        isOverridden:
            backupEncryptionFile !== undefined &&
            inputEncryptionConfig !== undefined &&
            inputEncryptionConfig !== toBuffer(backupEncryptionFile.content).toString(),
    };
    return { backupFiles, inputFiles, requiredPaths, keys };
}
