import { randomBytes } from "node:crypto";
import { EventEmitter, once } from "node:events";
import { type FileHandle, open, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Readable } from "node:stream";
import { LocalFileError, messageOf, MkeError } from "../../basics/errors";
import { SharedFile } from "./shared-file";

/**
 * What comes in once and is read by many, each at its own pace and from the start, also while it still comes. It lies in a file of
 * this machine that has no name, so that nothing is left of it when this process ends.
 */
export class Spool {
    private written = 0;
    private end: { readonly error?: Error } | undefined;
    private readonly news = new EventEmitter().setMaxListeners(0);
    private readonly shared = new SharedFile((position, length) => this.readAt(position, length));

    private constructor(
        private readonly file: FileHandle,
        private readonly stage: string,
    ) {}

    /** `stage`: of the error where this machine has no place for it. */
    static async of(content: Readable, stage: string): Promise<Spool> {
        // It may fail before it is read; the reading will tell.
        content.on("error", () => undefined);
        const path = join(tmpdir(), `pulumi-mke-${randomBytes(8).toString("hex")}`);
        try {
            const spool = new Spool(await open(path, "wx+", 0o600), stage);
            await rm(path);
            void spool.fill(content);
            return spool;
        } catch (error) {
            content.destroy();
            throw noPlace(error, stage);
        }
    }

    /** Fails with the error of what came in, where that ended early. */
    read(): Readable {
        return this.shared.read();
    }

    /** Nobody reads it any more. */
    async close(): Promise<void> {
        this.end ??= { error: new Error("the transfer was cancelled") };
        await this.file.close();
    }

    private async fill(content: Readable): Promise<void> {
        try {
            for await (const chunk of content) {
                if (this.end !== undefined) return;
                await this.file.appendFile(chunk as Buffer);
                this.written += (chunk as Buffer).length;
                this.news.emit("news");
            }
            this.end ??= {};
        } catch (error) {
            this.end ??= { error: error instanceof MkeError ? error : noPlace(error, this.stage) };
        } finally {
            this.news.emit("news");
        }
    }

    /** Waits until so much has come, or all there is. */
    private async readAt(position: number, length: number): Promise<Buffer> {
        while (this.end === undefined && this.written < position + length) await once(this.news, "news");
        if (this.end?.error !== undefined) throw this.end.error;
        const { buffer, bytesRead } = await this.file.read(Buffer.allocUnsafe(length), 0, length, position);
        return buffer.subarray(0, bytesRead);
    }
}

function noPlace(cause: unknown, stage: string): LocalFileError {
    return new LocalFileError({
        stage,
        what: `cannot write a temporary file in ${tmpdir()} on this machine: ${messageOf(cause)}`,
        advice: "Free up space there, or set TMPDIR to another directory.",
        cause,
    });
}
