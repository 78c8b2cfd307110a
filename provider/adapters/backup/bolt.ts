/** The parts of bbolt's file format (version 2, little-endian) that are needed to read an etcd snapshot and to replace one bucket. */
import { type Bytes, type Chunked, chunksBefore } from "./bytes";

const MAGIC = 0xed0cdaed;
const HEADER = 16;
const ELEMENT = 16;
const BRANCH = 1;
const LEAF = 2;
/** Offsets in a meta page. */
const META = { magic: 16, pageSize: 24, root: 32, pages: 56, transaction: 64, checksum: 72, end: 80 } as const;

export type Pair = readonly [key: Buffer, value: Buffer];

/** A page with its overflow pages, or the inline page of a small bucket, and its offset in the file. */
interface Page {
    readonly bytes: Buffer;
    readonly offset: number;
}

/** Reads a bbolt file page by page, without loading it into memory. Throws if the file is not a bbolt database. */
export class Bolt {
    private readonly pageSize: number;
    /** The newer of the two meta pages. */
    private readonly meta: Page;

    constructor(private readonly file: Bytes) {
        const metaAt = (offset: number): Page => ({ bytes: file.subarray(offset, offset + META.end), offset });
        const first = metaAt(0);
        if (first.bytes.readUInt32LE(META.magic) !== MAGIC) throw new Error("not a bbolt database");
        this.pageSize = first.bytes.readUInt32LE(META.pageSize);
        const second = metaAt(this.pageSize);
        const transactionOf = ({ bytes }: Page): bigint => bytes.readBigUInt64LE(META.transaction);
        this.meta = transactionOf(second) > transactionOf(first) ? second : first;
    }

    /** The content of a top-level bucket, in key order. */
    *pairs(bucket: string): Generator<Pair> {
        const { bytes, offset } = this.headerOf(bucket);
        const root = bytes.readBigUInt64LE(0);
        // A root page ID of 0 means that the bucket is small and is stored inline, right after its header.
        const page = root === 0n ? { bytes: bytes.subarray(HEADER), offset: offset + HEADER } : this.page(root);
        for (const [key, value] of this.walk(page)) yield [key, value.bytes];
    }

    /**
     * Returns a copy of the database with the bucket's content replaced. The new page is appended, so no existing page
     * moves.
     */
    withBucket(bucket: string, pairs: readonly Pair[]): Chunked {
        const { file, pageSize } = this;
        const meta = Buffer.from(this.meta.bytes);
        const next = meta.readBigUInt64LE(META.pages);
        const leaf = leafPage(pairs, next, pageSize);
        meta.writeBigUInt64LE(next + BigInt(leaf.length / pageSize), META.pages);
        meta.writeBigUInt64LE(fnv1a(meta.subarray(HEADER, META.checksum)), META.checksum);
        const root = Buffer.alloc(8);
        root.writeBigUInt64LE(next);
        const patches: Page[] = [
            { bytes: meta, offset: this.meta.offset },
            { bytes: root, offset: this.headerOf(bucket).offset },
        ];
        const used = Number(next) * pageSize;
        return {
            length: used + leaf.length,
            *chunks() {
                let offset = 0;
                for (const bytes of chunksBefore(file, used)) {
                    yield patches.reduce((chunk, patch) => patched(chunk, patch.bytes, patch.offset - offset), bytes);
                    offset += bytes.length;
                }
                yield leaf;
            },
        };
    }

    private headerOf(bucket: string): Page {
        const root = this.page(this.meta.bytes.readBigUInt64LE(META.root));
        for (const [name, header] of this.walk(root)) if (name.toString() === bucket) return header;
        throw new Error(`the database has no bucket ${bucket}`);
    }

    private page(id: bigint): Page {
        const { file, pageSize } = this;
        const offset = Number(id) * pageSize;
        const first = file.subarray(offset, offset + pageSize);
        const overflow = first.readUInt32LE(12);
        return { bytes: overflow === 0 ? first : file.subarray(offset, offset + (overflow + 1) * pageSize), offset };
    }

    private *walk({ bytes, offset }: Page): Generator<readonly [key: Buffer, value: Page]> {
        const isBranch = bytes.readUInt16LE(8) === BRANCH;
        const end = HEADER + bytes.readUInt16LE(10) * ELEMENT;
        for (let at = HEADER; at < end; at += ELEMENT) {
            if (isBranch) {
                yield* this.walk(this.page(bytes.readBigUInt64LE(at + 8)));
            } else {
                const key = at + bytes.readUInt32LE(at + 4);
                const value = key + bytes.readUInt32LE(at + 8);
                const content = bytes.subarray(value, value + bytes.readUInt32LE(at + 12));
                yield [bytes.subarray(key, value), { bytes: content, offset: offset + value }];
            }
        }
    }
}

/** `at` is relative to the chunk; the patch may lie partly or entirely outside it. */
function patched(chunk: Buffer, patch: Buffer, at: number): Buffer {
    if (at >= chunk.length || at + patch.length <= 0) return chunk;
    const copy = Buffer.from(chunk);
    patch.copy(copy, Math.max(0, at), Math.max(0, -at));
    return copy;
}

/** A leaf with as many overflow pages as its content needs. */
export function leafPage(pairs: readonly Pair[], id: bigint, pageSize: number): Buffer {
    const size = pairs.reduce((sum, [key, value]) => sum + ELEMENT + key.length + value.length, HEADER);
    const page = Buffer.alloc(Math.ceil(size / pageSize) * pageSize);
    page.writeBigUInt64LE(id, 0);
    page.writeUInt16LE(LEAF, 8);
    page.writeUInt16LE(pairs.length, 10);
    page.writeUInt32LE(page.length / pageSize - 1, 12);
    let free = HEADER + pairs.length * ELEMENT;
    const sorted = [...pairs].sort(([one], [other]) => one.compare(other));
    for (const [index, [key, value]] of sorted.entries()) {
        const at = HEADER + index * ELEMENT;
        page.writeUInt32LE(free - at, at + 4);
        page.writeUInt32LE(key.length, at + 8);
        page.writeUInt32LE(value.length, at + 12);
        free += key.copy(page, free);
        free += value.copy(page, free);
    }
    return page;
}

function fnv1a(bytes: Buffer): bigint {
    return bytes.reduce(
        (hash, byte) => BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100000001b3n),
        0xcbf29ce484222325n,
    );
}
