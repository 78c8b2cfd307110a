import { statSync } from "node:fs";
import { join } from "node:path";
import { globSync } from "tinyglobby";

export interface FoundFile {
    /** Relative to the path that was searched; empty if that path is the file itself. */
    readonly path: string;
    /** Permission bits. */
    readonly mode: number;
}

/**
 * The files under a directory that match a glob, in a stable order, or the file itself. Undefined if the path is not
 * accessible.
 */
export function findFiles(base: string, pattern: string): FoundFile[] | undefined {
    const options = { cwd: base, dot: true, expandDirectories: false, extglob: false };
    try {
        const paths = statSync(base).isDirectory() ? globSync(pattern, options).sort() : [""];
        return paths.map((path) => ({ path, mode: statSync(join(base, path)).mode & 0o777 }));
    } catch {
        return undefined;
    }
}
