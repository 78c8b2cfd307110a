import { randomBytes } from "node:crypto";
import { link, mkdir, open, readdir, rm, stat, statfs } from "node:fs/promises";
import { join, resolve } from "node:path";
import type { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { LocalFileError, messageOf, MkeError } from "../../basics/errors";

const PARTIAL_FILE_PATTERN = /^\.pulumi-mke-[0-9a-f]{16}\.partial$/;
/**
 * A partial file that is unmodified for this many milliseconds is abandoned, because an active writer updates it
 * continuously.
 */
const ABANDONED_AFTER_MS = 60 * 60 * 1000;

/**
 * A local directory in which new files are created atomically. Error messages include `inputName`, the name of the
 * input that specifies the directory, and `stage`, the current step.
 */
export class LocalDirectory {
    readonly path: string;

    constructor(
        path: string,
        private readonly inputName: string,
        private readonly stage: string,
    ) {
        this.path = resolve(path);
    }

    /** Creates the directory (0700) if necessary, and removes the partial files of killed processes. */
    async prepare(): Promise<void> {
        try {
            await mkdir(this.path, { recursive: true, mode: 0o700 });
            const partialFiles = (await readdir(this.path)).filter((name) => PARTIAL_FILE_PATTERN.test(name));
            await Promise.all(partialFiles.map((name) => removeIfAbandoned(join(this.path, name))));
        } catch (error) {
            throw this.writeError(error);
        }
    }

    async requireSpace(bytes: number): Promise<void> {
        const { bavail, bsize } = await statfs(this.path).catch((error: unknown) => {
            throw this.writeError(error);
        });
        if (bavail * bsize >= bytes) return;
        throw this.writeError(new Error(`${toMiB(bavail * bsize)} MiB are free, ${toMiB(bytes)} are needed`));
    }

    /**
     * Writes a new file (0600) under a temporary name, syncs it, and links it to its final name. Fails if that name
     * exists, and leaves nothing behind on failure. Errors of `content` are passed on unchanged.
     */
    async createFile(name: string, content: Readable): Promise<string> {
        const finalPath = join(this.path, name);
        const temporaryPath = join(this.path, `.pulumi-mke-${randomBytes(8).toString("hex")}.partial`);
        try {
            // `content` may fail before it is read, so its error is ignored here and checked below. The open is awaited
            // before piping, because an open that is still pending could recreate the file after `finally` removes it.
            content.on("error", () => undefined);
            const file = await open(temporaryPath, "wx", 0o600);
            if (content.errored !== null) {
                await file.close();
                throw content.errored;
            }
            await pipeline(content, file.createWriteStream());
            await flush(temporaryPath);
            await link(temporaryPath, finalPath);
            return finalPath;
        } catch (error) {
            throw error instanceof MkeError ? error : this.writeError(error);
        } finally {
            await rm(temporaryPath, { force: true });
        }
    }

    private writeError(cause: unknown): LocalFileError {
        return new LocalFileError({
            stage: this.stage,
            what: `cannot write into ${this.inputName} ${this.path}: ${messageOf(cause)}`,
            cause,
        });
    }
}

async function removeIfAbandoned(path: string): Promise<void> {
    try {
        const { mtimeMs } = await stat(path);
        if (Date.now() - mtimeMs > ABANDONED_AFTER_MS) await rm(path, { force: true });
    } catch (error) {
        // Another writer may have finished its file since the directory was listed.
        if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
    }
}

async function flush(path: string): Promise<void> {
    const file = await open(path, "r+");
    await file.sync().finally(() => file.close());
}

function toMiB(bytes: number): number {
    return Math.ceil(bytes / 1024 / 1024);
}
