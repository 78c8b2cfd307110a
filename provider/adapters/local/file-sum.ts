import { createHash } from "node:crypto";
import { createReadStream, statSync } from "node:fs";
import { resolve } from "node:path";

const CHUNK = 1024 * 1024;

/** Cached by path, size and modification time, because many nodes receive the same file. */
const sums = new Map<string, Promise<string>>();

/** The hexadecimal SHA-256 of a local file, cached until the file changes. Throws synchronously if the file does not exist. */
export function sha256OfFile(path: string): Promise<string> {
    const { size, mtimeMs } = statSync(path);
    const key = `${resolve(path)} ${size} ${mtimeMs}`;
    const known = sums.get(key);
    if (known !== undefined) return known;
    const sum = read(path);
    sums.set(key, sum);
    // Do not cache a failure.
    sum.catch(() => sums.delete(key));
    return sum;
}

async function read(path: string): Promise<string> {
    const hash = createHash("sha256");
    for await (const chunk of createReadStream(path, { highWaterMark: CHUNK })) hash.update(chunk as Buffer);
    return hash.digest("hex");
}
