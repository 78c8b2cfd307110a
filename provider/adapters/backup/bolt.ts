/**
 * The parts of bbolt's file format (version 2, little-endian) that are needed to read an etcd snapshot and to replace
 * one bucket.
 */
import { type RandomAccessBytes, type ChunkedBytes, readChunksUpTo } from "./bytes";

const MAGIC = 0xed0cdaed;
const HEADER_SIZE = 16;
const ELEMENT_SIZE = 16;
const BRANCH_PAGE_FLAG = 1;
const LEAF_PAGE_FLAG = 2;
/** Offsets in a meta page. */
const META_OFFSETS = { magic: 16, pageSize: 24, root: 32, pages: 56, transaction: 64, checksum: 72, end: 80 } as const;
/** Offsets in a page's header. `overflowCount` is the number of following pages into which the content extends. */
const PAGE_OFFSETS = { id: 0, flags: 8, elementCount: 10, overflowCount: 12 } as const;
/** Offsets in an element of a branch page. A page's elements follow its header. */
const BRANCH_OFFSETS = { childPageId: 8 } as const;
/** Offsets in an element of a leaf page. The key starts `keyDistance` bytes from the element; the value follows it. */
const LEAF_OFFSETS = { keyDistance: 4, keySize: 8, valueSize: 12 } as const;

export type KeyValuePair = readonly [key: Buffer, value: Buffer];

/** A part of the file, such as a page with its overflow pages or a stored value, and its offset in the file. */
interface FileRegion {
    readonly bytes: Buffer;
    readonly offset: number;
}

/** Reads a bbolt file page by page, without loading it into memory. Throws if the file is not a bbolt database. */
export class BoltDatabase {
    private readonly pageSize: number;
    /** The newer of the two meta pages. */
    private readonly meta: FileRegion;

    constructor(private readonly file: RandomAccessBytes) {
        const metaAt = (offset: number): FileRegion => ({
            bytes: file.subarray(offset, offset + META_OFFSETS.end),
            offset,
        });
        const first = metaAt(0);
        if (first.bytes.readUInt32LE(META_OFFSETS.magic) !== MAGIC) throw new Error("not a bbolt database");
        this.pageSize = first.bytes.readUInt32LE(META_OFFSETS.pageSize);
        const second = metaAt(this.pageSize);
        const transactionOf = ({ bytes }: FileRegion): bigint => bytes.readBigUInt64LE(META_OFFSETS.transaction);
        this.meta = transactionOf(second) > transactionOf(first) ? second : first;
    }

    /** The content of a top-level bucket, in key order. */
    *pairs(bucket: string): Generator<KeyValuePair> {
        const { bytes, offset } = this.findBucketHeader(bucket);
        const root = bytes.readBigUInt64LE(0);
        // A root page ID of 0 means that the bucket is small and is stored inline, right after its header.
        const page =
            root === 0n ? { bytes: bytes.subarray(HEADER_SIZE), offset: offset + HEADER_SIZE } : this.readPage(root);
        for (const [key, value] of this.walk(page)) yield [key, value.bytes];
    }

    /**
     * Returns a copy of the database with the bucket's content replaced. The new page is appended, so no existing page
     * moves.
     */
    withBucket(bucket: string, pairs: readonly KeyValuePair[]): ChunkedBytes {
        const { file, pageSize } = this;
        const meta = Buffer.from(this.meta.bytes);
        const newPageId = meta.readBigUInt64LE(META_OFFSETS.pages);
        const leaf = buildLeafPage(pairs, newPageId, pageSize);
        meta.writeBigUInt64LE(newPageId + BigInt(leaf.length / pageSize), META_OFFSETS.pages);
        meta.writeBigUInt64LE(fnv1a(meta.subarray(HEADER_SIZE, META_OFFSETS.checksum)), META_OFFSETS.checksum);
        // A bucket's header starts with the ID of its root page. Point it at the new leaf.
        const encodedPageId = Buffer.alloc(8);
        encodedPageId.writeBigUInt64LE(newPageId);
        const patches: FileRegion[] = [
            { bytes: meta, offset: this.meta.offset },
            { bytes: encodedPageId, offset: this.findBucketHeader(bucket).offset },
        ];
        const usedBytes = Number(newPageId) * pageSize;
        return {
            length: usedBytes + leaf.length,
            *chunks() {
                let offset = 0;
                for (const bytes of readChunksUpTo(file, usedBytes)) {
                    yield patches.reduce(
                        (chunk, patch) => applyPatch(chunk, patch.bytes, patch.offset - offset),
                        bytes,
                    );
                    offset += bytes.length;
                }
                yield leaf;
            },
        };
    }

    private findBucketHeader(bucket: string): FileRegion {
        const root = this.readPage(this.meta.bytes.readBigUInt64LE(META_OFFSETS.root));
        for (const [name, header] of this.walk(root)) if (name.toString() === bucket) return header;
        throw new Error(`the database has no bucket ${bucket}`);
    }

    private readPage(id: bigint): FileRegion {
        const { file, pageSize } = this;
        const offset = Number(id) * pageSize;
        const first = file.subarray(offset, offset + pageSize);
        const overflow = first.readUInt32LE(PAGE_OFFSETS.overflowCount);
        return { bytes: overflow === 0 ? first : file.subarray(offset, offset + (overflow + 1) * pageSize), offset };
    }

    /** Yields the entries of the B+tree below this page. */
    private *walk({ bytes, offset }: FileRegion): Generator<readonly [key: Buffer, value: FileRegion]> {
        const isBranch = bytes.readUInt16LE(PAGE_OFFSETS.flags) === BRANCH_PAGE_FLAG;
        const end = HEADER_SIZE + bytes.readUInt16LE(PAGE_OFFSETS.elementCount) * ELEMENT_SIZE;
        for (let elementOffset = HEADER_SIZE; elementOffset < end; elementOffset += ELEMENT_SIZE) {
            if (isBranch) {
                yield* this.walk(this.readPage(bytes.readBigUInt64LE(elementOffset + BRANCH_OFFSETS.childPageId)));
            } else {
                const keyStart = elementOffset + bytes.readUInt32LE(elementOffset + LEAF_OFFSETS.keyDistance);
                const valueStart = keyStart + bytes.readUInt32LE(elementOffset + LEAF_OFFSETS.keySize);
                const valueEnd = valueStart + bytes.readUInt32LE(elementOffset + LEAF_OFFSETS.valueSize);
                const value = { bytes: bytes.subarray(valueStart, valueEnd), offset: offset + valueStart };
                yield [bytes.subarray(keyStart, valueStart), value];
            }
        }
    }
}

/** `patchOffset` is relative to the chunk; the patch may lie partly or entirely outside it. */
function applyPatch(chunk: Buffer, patch: Buffer, patchOffset: number): Buffer {
    if (patchOffset >= chunk.length || patchOffset + patch.length <= 0) return chunk;
    const copy = Buffer.from(chunk);
    patch.copy(copy, Math.max(0, patchOffset), Math.max(0, -patchOffset));
    return copy;
}

/** A leaf with as many overflow pages as its content needs. */
export function buildLeafPage(pairs: readonly KeyValuePair[], id: bigint, pageSize: number): Buffer {
    const size = pairs.reduce((sum, [key, value]) => sum + ELEMENT_SIZE + key.length + value.length, HEADER_SIZE);
    const page = Buffer.alloc(Math.ceil(size / pageSize) * pageSize);
    page.writeBigUInt64LE(id, PAGE_OFFSETS.id);
    page.writeUInt16LE(LEAF_PAGE_FLAG, PAGE_OFFSETS.flags);
    page.writeUInt16LE(pairs.length, PAGE_OFFSETS.elementCount);
    page.writeUInt32LE(page.length / pageSize - 1, PAGE_OFFSETS.overflowCount);
    let dataOffset = HEADER_SIZE + pairs.length * ELEMENT_SIZE;
    const sorted = pairs.toSorted(([a], [b]) => a.compare(b));
    for (const [index, [key, value]] of sorted.entries()) {
        const elementOffset = HEADER_SIZE + index * ELEMENT_SIZE;
        page.writeUInt32LE(dataOffset - elementOffset, elementOffset + LEAF_OFFSETS.keyDistance);
        page.writeUInt32LE(key.length, elementOffset + LEAF_OFFSETS.keySize);
        page.writeUInt32LE(value.length, elementOffset + LEAF_OFFSETS.valueSize);
        dataOffset += key.copy(page, dataOffset);
        dataOffset += value.copy(page, dataOffset);
    }
    return page;
}

function fnv1a(bytes: Buffer): bigint {
    return bytes.reduce(
        (hash, byte) => BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100000001b3n),
        0xcbf29ce484222325n,
    );
}
