/** Compares files with the marker's entries for the `files` input, which are `<sha256> <size> <mtime>`. */
import type { HostMarker } from "../host";

/** False if `sha256` is undefined, as for a file that the probe has not found. */
export function isRecordedAs(entries: HostMarker["files"], path: string, sha256: string | undefined): boolean {
    return sha256 !== undefined && entries?.[path]?.startsWith(`${sha256} `) === true;
}
