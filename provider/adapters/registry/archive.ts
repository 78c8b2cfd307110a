import { createHash } from "node:crypto";
import { once } from "node:events";
import { posix } from "node:path";
import type { Readable, Writable } from "node:stream";

/** The result of reading an archive to its end. */
export interface ExtractionResult {
    readonly found: boolean;
    /** The digest of the archive as received, `sha256:<hex>`. */
    readonly digest: string;
}

/**
 * Pipes the first file with this base name from a plain or gzipped tar archive to `destination`, without ending that
 * stream. Throws if the archive is unreadable or invalid, or if `destination` closes early.
 */
export async function extractFile(archive: Readable, name: string, destination: Writable): Promise<ExtractionResult> {
    const { Parser } = await import("tar");
    const hash = createHash("sha256");
    let found = false;
    const parser = new Parser({
        strict: true,
        onReadEntry: (entry) => {
            if (found || entry.type !== "File" || posix.basename(entry.path) !== name) {
                entry.resume();
                return;
            }
            found = true;
            entry.pipe(destination, { end: false });
        },
    });
    const parserFinished = new Promise<void>((resolve, reject) => {
        parser.once("end", resolve);
        parser.once("error", reject);
        destination.once("close", () => reject(new Error("the reader was closed")));
    });
    parserFinished.catch(() => undefined);
    for await (const chunk of archive) {
        hash.update(chunk as Buffer);
        if (!parser.write(chunk as Buffer)) await Promise.race([once(parser, "drain"), parserFinished]);
    }
    parser.end();
    await parserFinished;
    return { found, digest: `sha256:${hash.digest("hex")}` };
}
