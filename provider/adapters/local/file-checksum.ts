import { cacheUnlessRejected } from "../../basics/best-effort";
import { createHash } from "node:crypto";
import { createReadStream, statSync } from "node:fs";
import { resolve } from "node:path";

const CHUNK_SIZE = 1024 * 1024;

/** Cached by path, size and modification time, because many nodes receive the same file. */
const checksumCache = new Map<string, Promise<string>>();

/**
 * The hexadecimal SHA-256 of a local file, cached until the file changes. Throws synchronously if the file does not
 * exist.
 */
export function sha256OfFile(path: string): Promise<string> {
    const { size, mtimeMs } = statSync(path);
    return cacheUnlessRejected(checksumCache, `${resolve(path)} ${size} ${mtimeMs}`, () => hashFile(path));
}

async function hashFile(path: string): Promise<string> {
    const hash = createHash("sha256");
    for await (const chunk of createReadStream(path, { highWaterMark: CHUNK_SIZE })) hash.update(chunk as Buffer);
    return hash.digest("hex");
}
