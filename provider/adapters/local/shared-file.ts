import { type FileHandle, open } from "node:fs/promises";
import { Readable } from "node:stream";
import { LocalFileError, messageOf } from "../../basics/errors";

const CHUNK_SIZE = 1024 * 1024;
/** Readers that are at most this many chunks apart share one read from disk. */
const CACHED_CHUNKS = 64;

/**
 * A file with concurrent readers, each at its own pace. Only the most recent chunks are cached, so memory stays bounded
 * for files of several GB.
 */
export class SharedFile {
    private readonly chunkCache = new Map<number, Promise<Buffer>>();

    /** `readAt` may return fewer than `length` bytes only at the end of the file. */
    constructor(private readonly readAt: (position: number, length: number) => Promise<Buffer>) {}

    read(): Readable {
        return Readable.from(this.readChunks(), { objectMode: false });
    }

    private async *readChunks(): AsyncGenerator<Buffer> {
        for (let index = 0; ; index += 1) {
            const chunk = await this.readChunk(index);
            if (chunk.length > 0) yield chunk;
            if (chunk.length < CHUNK_SIZE) return;
        }
    }

    private readChunk(index: number): Promise<Buffer> {
        const cached = this.chunkCache.get(index);
        if (cached !== undefined) return cached;
        const chunk = this.readAt(index * CHUNK_SIZE, CHUNK_SIZE);
        this.chunkCache.set(index, chunk);
        const [oldest] = this.chunkCache.keys();
        if (oldest !== undefined && this.chunkCache.size > CACHED_CHUNKS) this.chunkCache.delete(oldest);
        return chunk;
    }
}

interface OpenFile {
    readonly handle: Promise<FileHandle>;
    readonly shared: SharedFile;
    readerCount: number;
}

/** The files that currently have readers, by path. */
const openFiles = new Map<string, OpenFile>();

/**
 * Calls `use` with a local file's size and content. Concurrent callers share the reads. `stage` is for error messages.
 */
export async function withSharedFile<T>(
    path: string,
    stage: string,
    use: (file: { readonly size: number; readonly content: Readable }) => Promise<T>,
): Promise<T> {
    const file = openFiles.getOrInsertComputed(path, () => openFile(path, stage));
    file.readerCount += 1;
    try {
        const { size } = await (await file.handle).stat();
        return await use({ size, content: file.shared.read() });
    } finally {
        file.readerCount -= 1;
        if (file.readerCount === 0) {
            openFiles.delete(path);
            await file.handle.then(
                (handle) => handle.close(),
                () => undefined,
            );
        }
    }
}

function openFile(path: string, stage: string): OpenFile {
    const throwReadError = (cause: unknown): never => {
        throw new LocalFileError({ stage, what: `${path} cannot be read: ${messageOf(cause)}`, cause });
    };
    const handle = open(path).catch(throwReadError);
    const readAt = async (position: number, length: number): Promise<Buffer> => {
        const file = await handle;
        const { buffer, bytesRead } = await file
            .read(Buffer.allocUnsafe(length), 0, length, position)
            .catch(throwReadError);
        return buffer.subarray(0, bytesRead);
    };
    return { handle, shared: new SharedFile(readAt), readerCount: 0 };
}
