import type { StoredFile } from "../../model/recovery/backups";
import type { BackupArchive, BackupRequest } from "./index";
import { MARKER_PATH } from "./probe";
import type { ScriptVariables } from "./script-protocol";
import { joinLines } from "./script-variables";

/** The variables for `scripts/backup.sh`, whose header documents each of them. */
export function backupScriptVariables(request: BackupRequest, host: string): ScriptVariables {
    const { k0sPath, dataDir, directory, name, keep, protectedArchive = "", files, bundles, manifest } = request;
    return {
        K0S: k0sPath,
        DATA_DIR: dataDir,
        DIRECTORY: directory,
        NAME: name,
        KEEP: String(keep),
        SPARE: protectedArchive,
        FILES: joinLines(files, host),
        BUNDLES: bundles ?? "include",
        ...(request.newBundles && { NEW_BUNDLES: joinLines(request.newBundles, host) }),
        MARKER: MARKER_PATH,
        ...(manifest && { MANIFEST: JSON.stringify(manifest) }),
    };
}

/**
 * Parses the script's `<key> <value>` lines. A `without` line names a requested file that was missing. Returns
 * undefined if they describe no archive.
 */
export function parseBackupOutput(output: string): BackupArchive | undefined {
    const pairs = output.split("\n").map((line): [key: string, value: string] => {
        const spaceIndex = line.indexOf(" ");
        return [line.slice(0, Math.max(0, spaceIndex)), line.slice(spaceIndex + 1)];
    });
    const valuesOf = (key: string): string[] => pairs.filter(([name]) => name === key).map(([, value]) => value);
    const [path = ""] = valuesOf("archive");
    const [sha256 = ""] = valuesOf("sha256");
    const [size = ""] = valuesOf("size");
    if (!path.startsWith("/") || !/^[0-9a-f]{64}$/.test(sha256) || !/^\d+$/.test(size)) return undefined;
    return {
        path,
        size: Number(size),
        sha256,
        missingFiles: valuesOf("without"),
        bundles: valuesOf("bundle").map(parseBundle),
    };
}

function parseBundle(line: string): StoredFile {
    const [sha256 = "", size, ...path] = line.split(" ");
    return { sha256, size: Number(size), path: path.join(" ") };
}
