import type { BackupArchive, BackupRequest } from "./index";
import { MARKER_PATH } from "./probe";
import type { ScriptVariables } from "./program";
import { lines } from "./values";

/** The variables for `scripts/backup.sh`. */
export function backupValues(request: BackupRequest, host: string): ScriptVariables {
    const { k0sPath, dataDir, directory, name, keep, spare = "", files, omitBundles, manifest } = request;
    return {
        K0S: k0sPath,
        DATA_DIR: dataDir,
        DIRECTORY: directory,
        NAME: name,
        KEEP: String(keep),
        SPARE: spare,
        FILES: lines(files, host),
        BUNDLES: omitBundles === true ? "omit" : "include",
        ...(request.newBundles && { NEW_BUNDLES: lines(request.newBundles, host) }),
        MARKER: MARKER_PATH,
        ...(manifest && { MANIFEST: JSON.stringify(manifest) }),
    };
}

/** Parses `<key> <value>` lines. Returns undefined if they describe no archive. */
export function parseBackupOutput(answer: string): BackupArchive | undefined {
    const pairs = answer.split("\n").map((line): [key: string, value: string] => {
        const space = line.indexOf(" ");
        return [line.slice(0, Math.max(0, space)), line.slice(space + 1)];
    });
    const valuesOf = (key: string): string[] => pairs.filter(([name]) => name === key).map(([, value]) => value);
    const [[path = ""], [sha256 = ""], [size = ""]] = [valuesOf("archive"), valuesOf("sha256"), valuesOf("size")];
    if (!path.startsWith("/") || !/^[0-9a-f]{64}$/.test(sha256) || !/^\d+$/.test(size)) return undefined;
    return { path, size: Number(size), sha256, without: valuesOf("without") };
}
