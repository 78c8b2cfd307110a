import { randomBytes } from "node:crypto";
import { EventEmitter, once } from "node:events";
import { type FileHandle, open, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Readable } from "node:stream";
import { LocalFileError, messageOf, MkeError } from "../../basics/errors";
import { SharedFile } from "./shared-file";

/**
 * Buffers a stream for several readers, each of which reads from the start at its own pace, even while data is still
 * arriving. The buffer is an unlinked temporary file, so nothing remains when the process exits.
 */
export class Spool {
    private bytesWritten = 0;
    /** Undefined while data is still arriving. `{}` once the source has ended successfully. */
    private outcome: { readonly error?: Error } | undefined;
    private readonly progressEvents = new EventEmitter().setMaxListeners(0);
    private readonly sharedFile = new SharedFile((position, length) => this.readAt(position, length));

    private constructor(
        private readonly file: FileHandle,
        private readonly stage: string,
    ) {}

    /** Starts buffering `content`. `stage` names the current step in errors about the temporary file. */
    static async fromStream(content: Readable, stage: string): Promise<Spool> {
        // The stream may fail before it is read. Reading it then reports the error.
        content.on("error", () => undefined);
        const path = join(tmpdir(), `pulumi-mke-${randomBytes(8).toString("hex")}`);
        try {
            const spool = new Spool(await open(path, "wx+", 0o600), stage);
            await rm(path);
            void spool.fill(content);
            return spool;
        } catch (error) {
            content.destroy();
            throw writeError(error, stage);
        }
    }

    /** The returned stream fails with the source's error if the source ended early. */
    read(): Readable {
        return this.sharedFile.read();
    }

    /** Call after the last reader has finished. */
    async close(): Promise<void> {
        this.outcome ??= { error: new Error("the transfer was cancelled") };
        await this.file.close();
    }

    private async fill(content: Readable): Promise<void> {
        try {
            for await (const chunk of content) {
                if (this.outcome !== undefined) return;
                await this.file.appendFile(chunk as Buffer);
                this.bytesWritten += (chunk as Buffer).length;
                this.progressEvents.emit("news");
            }
            this.outcome ??= {};
        } catch (error) {
            this.outcome ??= { error: error instanceof MkeError ? error : writeError(error, this.stage) };
        } finally {
            this.progressEvents.emit("news");
        }
    }

    /** Waits until the range has arrived or the source has ended. */
    private async readAt(position: number, length: number): Promise<Buffer> {
        while (this.outcome === undefined && this.bytesWritten < position + length)
            await once(this.progressEvents, "news");
        if (this.outcome?.error !== undefined) throw this.outcome.error;
        const { buffer, bytesRead } = await this.file.read(Buffer.allocUnsafe(length), 0, length, position);
        return buffer.subarray(0, bytesRead);
    }
}

function writeError(cause: unknown, stage: string): LocalFileError {
    return new LocalFileError({
        stage,
        what: `cannot write a temporary file in ${tmpdir()} on this machine: ${messageOf(cause)}`,
        advice: "Free up space there, or set TMPDIR to another directory.",
        cause,
    });
}
