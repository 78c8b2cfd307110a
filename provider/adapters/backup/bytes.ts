const CHUNK = 1 << 20;

/** Random access to content that may be too large for memory. A Buffer satisfies this interface. */
export interface Bytes {
    readonly length: number;
    /** Offsets must not be negative. */
    subarray(start: number, end: number): Buffer;
}

/** Content that can only be read sequentially. */
export interface Chunked {
    readonly length: number;
    chunks(): Iterable<Buffer>;
}

export function chunksOf(content: Bytes | Chunked): Iterable<Buffer> {
    return "chunks" in content ? content.chunks() : chunksBefore(content, content.length);
}

export function* chunksBefore(content: Bytes, length: number): Generator<Buffer> {
    for (let at = 0; at < length; at += CHUNK) yield content.subarray(at, Math.min(at + CHUNK, length));
}

export function bufferOf(content: Bytes | undefined): Buffer {
    return content?.subarray(0, content.length) ?? Buffer.alloc(0);
}
