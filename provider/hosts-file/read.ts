import { closeSync, openSync, readFileSync, readSync, statSync } from "node:fs";
import { homedir } from "node:os";
import { basename, dirname, join, resolve } from "node:path";
import { findFiles } from "../adapters/local/find-files";
import { LocalFileError, messageOf } from "../basics/errors";
import { type HostsFile, MAX_BYTES, readHostsFile, type ReadOptions } from ".";

export { formatWarnings } from ".";

/** The start of a line in the format of authorized_keys. */
const PUBLIC_KEY = /^\s*(ssh|ecdsa|sk)-[\w@.-]+\s+AAAA/;

/**
 * Reads a hosts file and the private keys that it refers to. With `keepsPlaceholders`, the keys are left for the
 * program that `pulumi-mke convert` generates to read. Relative paths are resolved against the file's directory, and
 * `~/` against the home directory.
 */
export function loadHostsFile(path: string, options: ReadOptions = {}): HostsFile {
    const resolvePath = (referencedPath: string): string =>
        referencedPath.startsWith("~/")
            ? join(homedir(), referencedPath.slice(2))
            : resolve(dirname(path), referencedPath);
    return readHostsFile(readUpTo(path, MAX_BYTES + 1), {
        environment: process.env,
        ...options,
        name: basename(path),
        resolvePath,
        readKey: memoize((keyPath: string) =>
            options.keepsPlaceholders === true ? undefined : readFileSync(resolvePath(keyPath), "utf8"),
        ),
        isPublicKey: memoize((keyPath: string) => isPublicKey(resolvePath(keyPath))),
        findFiles: memoize((base: string, pattern: string) => findFiles(resolvePath(base), pattern)),
    });
}

/** Checks only regular files, because reading from a pipe would consume the key before it can be loaded. */
function isPublicKey(path: string): boolean | undefined {
    try {
        return statSync(path).isFile() ? PUBLIC_KEY.test(readUpTo(path, 256).toString()) : undefined;
    } catch {
        return undefined;
    }
}

/** Also works for a pipe, whose size is not known in advance. */
function readUpTo(path: string, limit: number): Buffer {
    let file: number | undefined;
    try {
        file = openSync(path, "r");
        const buffer = Buffer.alloc(limit);
        let length = 0;
        while (length < limit) {
            const count = readSync(file, buffer, length, limit - length, null);
            if (count === 0) break;
            length += count;
        }
        return buffer.subarray(0, length);
    } catch (cause) {
        const isMissing = (cause as NodeJS.ErrnoException).code === "ENOENT";
        throw new LocalFileError({
            stage: `reading ${path}`,
            what: isMissing ? "the file does not exist" : messageOf(cause),
            cause,
        });
    } finally {
        if (file !== undefined) closeSync(file);
    }
}

function memoize<Args extends string[], T>(compute: (...args: Args) => T): (...args: Args) => T {
    const results = new Map<string, T>();
    return (...args) => results.getOrInsertComputed(JSON.stringify(args), () => compute(...args));
}
