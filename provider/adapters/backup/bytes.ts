const CHUNK_SIZE = 1 << 20;

/** Random access to content that may be too large for memory. A Buffer satisfies this interface. */
export interface RandomAccessBytes {
    readonly length: number;
    /** Offsets must not be negative. */
    subarray(start: number, end: number): Buffer;
}

/** Content that can only be read sequentially. */
export interface ChunkedBytes {
    readonly length: number;
    chunks(): Iterable<Buffer>;
}

export function readChunks(content: RandomAccessBytes | ChunkedBytes): Iterable<Buffer> {
    return "chunks" in content ? content.chunks() : readChunksUpTo(content, content.length);
}

export function* readChunksUpTo(content: RandomAccessBytes, length: number): Generator<Buffer> {
    for (let offset = 0; offset < length; offset += CHUNK_SIZE)
        yield content.subarray(offset, Math.min(offset + CHUNK_SIZE, length));
}

export function toBuffer(content: RandomAccessBytes | undefined): Buffer {
    return content?.subarray(0, content.length) ?? Buffer.alloc(0);
}
