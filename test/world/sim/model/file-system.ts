/** The in-memory file system of a simulated host. */
import { constants } from "node:fs";
import { sha256Hex } from "./checksum";

interface Owner {
    readonly user: string;
    readonly group: string;
    readonly mode: number;
}

/** Paths must be absolute and normalized. Writing a file creates its parent directories. */
export class FileSystem {
    private readonly files = new Map<string, { content: Buffer; mode: number; mtime: number }>();
    private readonly directories = new Set(["/"]);
    /** The owners of paths that root does not own, and the modes of directories. */
    private readonly owners = new Map<string, Owner>();
    /** Serves as the modification time: each write counts as one second. */
    private writeCount = 0;

    /** `runningBinary` returns the content of `/proc/<pid>/exe`. */
    constructor(private readonly runningBinary: (pid: number) => Buffer | undefined) {}

    read(path: string): Buffer | undefined {
        return this.entry(path)?.content;
    }

    private entry(path: string): { content: Buffer; mode: number } | undefined {
        const pid = /^\/proc\/(\d+)\/exe$/.exec(path)?.[1];
        const content = pid === undefined ? undefined : this.runningBinary(Number(pid));
        return content === undefined ? this.files.get(path) : { content, mode: 0o755 };
    }

    text(path: string): string | undefined {
        return this.read(path)?.toString("utf8");
    }

    mode(path: string): number | undefined {
        return this.entry(path)?.mode;
    }

    owner(path: string): Owner {
        return this.owners.get(path) ?? { user: "root", group: "root", mode: this.mode(path) ?? 0o755 };
    }

    /** Returns the file's size and modification time, separated by a space. */
    sizeAndMtime(path: string): string {
        const { content, mtime } = this.files.get(path) ?? { content: "", mtime: 0 };
        return `${content.length} ${mtime}`;
    }

    /** Applies `chown` and `chmod`. */
    setOwner(path: string, owner: Owner): void {
        this.owners.set(path, owner);
        const file = this.files.get(path);
        if (file !== undefined) this.files.set(path, { ...file, mode: owner.mode });
    }

    write(path: string, content: string | Buffer, mode = 0o644): void {
        if (this.isDirectory(path)) throw new Error(`${path} is a directory`);
        this.mkdir(parentOf(path));
        this.owners.delete(path);
        this.writeCount += 1;
        this.files.set(path, { content: Buffer.from(content), mode, mtime: this.writeCount });
    }

    mkdir(path: string): void {
        for (let directory = path; directory !== "/"; directory = parentOf(directory)) this.directories.add(directory);
    }

    isFile(path: string): boolean {
        return this.files.has(path);
    }

    isDirectory(path: string): boolean {
        return this.directories.has(path);
    }

    exists(path: string): boolean {
        return this.isFile(path) || this.isDirectory(path);
    }

    isExecutable(path: string): boolean {
        return ((this.mode(path) ?? 0) & constants.S_IXUSR) !== 0;
    }

    /** Returns the sorted names of a directory's entries. */
    list(directory: string): string[] {
        const prefix = directory === "/" ? "/" : `${directory}/`;
        const allPaths = [...this.files.keys(), ...this.directories];
        const descendants = allPaths.filter((path) => path !== directory && path.startsWith(prefix));
        const names = descendants.map((path) => path.slice(prefix.length).split("/")[0] ?? "");
        return [...new Set(names)].sort();
    }

    /** Returns one line per file and directory, so that a test can compare two states. */
    inventory(): string[] {
        const lines = [...this.directories].map((path) => `${path}/`);
        for (const [path, { content, mode }] of this.files)
            lines.push(`${path} ${mode.toString(8)} ${sha256Hex(content)}`);
        return lines.sort();
    }

    remove(path: string): void {
        this.owners.delete(path);
        this.files.delete(path);
    }

    /** Removes a file, or a directory with its content. */
    removeTree(path: string): void {
        this.removeContent(path);
        this.files.delete(path);
        this.directories.delete(path);
    }

    removeContent(directory: string): void {
        for (const path of this.files.keys()) if (path.startsWith(`${directory}/`)) this.files.delete(path);
        for (const path of this.directories) if (path.startsWith(`${directory}/`)) this.directories.delete(path);
    }

    rmdirIfEmpty(path: string): void {
        if (this.isDirectory(path) && this.list(path).length === 0) this.directories.delete(path);
    }

    /** Keeps the owner, the mode and the modification time. */
    rename(from: string, to: string): void {
        const file = this.files.get(from);
        if (file === undefined) throw new Error(`${from} does not exist`);
        const owner = this.owners.get(from);
        this.remove(from);
        this.write(to, file.content);
        this.files.set(to, file);
        if (owner !== undefined) this.owners.set(to, owner);
    }
}

export function parentOf(path: string): string {
    return path.slice(0, Math.max(1, path.lastIndexOf("/")));
}
