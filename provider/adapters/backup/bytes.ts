const CHUNK = 1 << 20;

/** Content that may be too large for a Buffer. A Buffer is one too. */
export interface Bytes {
    readonly length: number;
    /** Offsets are not negative. */
    subarray(start: number, end: number): Buffer;
}

/** Content that can only be read from its start. */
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
