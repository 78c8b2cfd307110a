import { type FileHandle, open } from "node:fs/promises";
import { Readable } from "node:stream";
import { LocalFileError, messageOf } from "../../basics/errors";

const CHUNK = 1024 * 1024;
/** Readers that are at most this many chunks apart share one read from disk. */
const CACHED_CHUNKS = 64;

/**
 * A file with concurrent readers, each at its own pace. Only the most recent chunks are cached, so memory stays bounded for files of
 * several GB.
 */
export class SharedFile {
    private readonly chunks = new Map<number, Promise<Buffer>>();

    /** `readAt` may return fewer than `length` bytes only at the end of the file. */
    constructor(private readonly readAt: (position: number, length: number) => Promise<Buffer>) {}

    read(): Readable {
        return Readable.from(this.content(), { objectMode: false });
    }

    private async *content(): AsyncGenerator<Buffer> {
        for (let index = 0; ; index += 1) {
            const chunk = await this.chunk(index);
            if (chunk.length > 0) yield chunk;
            if (chunk.length < CHUNK) return;
        }
    }

    private chunk(index: number): Promise<Buffer> {
        const cached = this.chunks.get(index);
        if (cached !== undefined) return cached;
        const chunk = this.readAt(index * CHUNK, CHUNK);
        this.chunks.set(index, chunk);
        const [oldest] = this.chunks.keys();
        if (oldest !== undefined && this.chunks.size > CACHED_CHUNKS) this.chunks.delete(oldest);
        return chunk;
    }
}

interface Opened {
    readonly handle: Promise<FileHandle>;
    readonly shared: SharedFile;
    readers: number;
}

/** The files that currently have readers, by path. */
const opened = new Map<string, Opened>();

/** Calls `use` with a local file's size and content. Concurrent callers share the reads. `stage` is for error messages. */
export async function readShared<T>(
    path: string,
    stage: string,
    use: (file: { readonly size: number; readonly content: Readable }) => Promise<T>,
): Promise<T> {
    const file = opened.get(path) ?? openFile(path, stage);
    opened.set(path, file);
    file.readers += 1;
    try {
        const { size } = await (await file.handle).stat();
        return await use({ size, content: file.shared.read() });
    } finally {
        file.readers -= 1;
        if (file.readers === 0) {
            opened.delete(path);
            await file.handle.then(
                (handle) => handle.close(),
                () => undefined,
            );
        }
    }
}

function openFile(path: string, stage: string): Opened {
    const unreadable = (cause: unknown): never => {
        throw new LocalFileError({ stage, what: `${path} cannot be read: ${messageOf(cause)}`, cause });
    };
    const handle = open(path).catch(unreadable);
    const readAt = async (position: number, length: number): Promise<Buffer> => {
        const { buffer, bytesRead } = await (
            await handle
        )
            .read(Buffer.allocUnsafe(length), 0, length, position)
            .catch(unreadable);
        return buffer.subarray(0, bytesRead);
    };
    return { handle, shared: new SharedFile(readAt), readers: 0 };
}
