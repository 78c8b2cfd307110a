/** Names and selects the copies of MKE's scheduled backups. */
import { posix } from "node:path";
import { formatCompactTime } from "../../basics/text";

const COPIES_KEPT = 10;
/** MKE documents only that its archives are tar files, and that a log may be beside each. */
const ARCHIVE = /^(?!\.)(?!.*\.(log|md5|sha256|tmp|part|partial)$).*\.(tar|tgz)(\.|$)/;
/** `<time of the original>-<node>-<its name>`. Controllers may give different archives the same name. */
const COPY = /^\d{8}T\d{6}Z-/;

export function isMkeCopy(path: string): boolean {
    return COPY.test(posix.basename(path));
}

/** Maps the newest archives among the files to the names of their copies. The times are in Unix seconds. */
export function nameMkeCopies(fileTimes: ReadonlyMap<string, number>, nodeName: string): Map<string, string> {
    const archives = [...fileTimes].filter(([path]) => ARCHIVE.test(posix.basename(path)));
    const newest = archives.toSorted(([, a], [, b]) => b - a).slice(0, COPIES_KEPT);
    return new Map(
        newest.map(([path, seconds]) => {
            const time = formatCompactTime(new Date(seconds * 1000));
            // An upload accepts only shell-safe names.
            return [path, `${time}-${nodeName}-${posix.basename(path).replace(/[^\w.+@%=-]/g, "_")}`];
        }),
    );
}

/** `paths` are the files of one directory. */
export function listExpiredMkeCopies(paths: readonly string[]): string[] {
    return paths.filter(isMkeCopy).toSorted().slice(0, -COPIES_KEPT);
}
