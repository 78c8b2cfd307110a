/** The parts of bbolt's file format (version 2, little-endian) that are needed to read an etcd snapshot and to replace one bucket. */

const MAGIC = 0xed0cdaed;
const HEADER = 16;
const ELEMENT = 16;
const BRANCH = 1;
const LEAF = 2;
/** Offsets in a meta page. */
const META = { magic: 16, pageSize: 24, root: 32, pages: 56, transaction: 64, checksum: 72 } as const;

export type Pair = readonly [key: Buffer, value: Buffer];

/** Methods throw if the file is not a database. The buffers that they return are views of the file. */
export class Bolt {
    private readonly pageSize: number;
    /** Offset of the newer of the two meta pages. */
    private readonly meta: number;

    constructor(private readonly file: Buffer) {
        if (file.readUInt32LE(META.magic) !== MAGIC) throw new Error("not a bbolt database");
        this.pageSize = file.readUInt32LE(META.pageSize);
        const transactionAt = (page: number): bigint => file.readBigUInt64LE(page + META.transaction);
        this.meta = transactionAt(this.pageSize) > transactionAt(0) ? this.pageSize : 0;
    }

    /** The content of a top-level bucket, in key order. */
    *pairs(bucket: string): Generator<Pair> {
        const header = this.headerOf(bucket);
        const root = header.readBigUInt64LE(0);
        // A small bucket has no page of its own.
        yield* this.walk(root === 0n ? header.subarray(HEADER) : this.page(root));
    }

    /** A copy of the file in which the bucket has this content. It is appended, so no page that is in use moves. */
    withBucket(bucket: string, pairs: readonly Pair[]): Buffer {
        const { file, meta, pageSize } = this;
        const next = file.readBigUInt64LE(meta + META.pages);
        const leaf = leafPage(pairs, next, pageSize);
        const copy = Buffer.concat([file.subarray(0, Number(next) * pageSize), leaf]);
        new Bolt(copy).headerOf(bucket).writeBigUInt64LE(next, 0);
        copy.writeBigUInt64LE(next + BigInt(leaf.length / pageSize), meta + META.pages);
        copy.writeBigUInt64LE(fnv1a(copy.subarray(meta + HEADER, meta + META.checksum)), meta + META.checksum);
        return copy;
    }

    private headerOf(bucket: string): Buffer {
        const root = this.page(this.file.readBigUInt64LE(this.meta + META.root));
        for (const [name, header] of this.walk(root)) if (name.toString() === bucket) return header;
        throw new Error(`the database has no bucket ${bucket}`);
    }

    private page(id: bigint): Buffer {
        return this.file.subarray(Number(id) * this.pageSize);
    }

    private *walk(page: Buffer): Generator<Pair> {
        const isBranch = page.readUInt16LE(8) === BRANCH;
        const end = HEADER + page.readUInt16LE(10) * ELEMENT;
        for (let at = HEADER; at < end; at += ELEMENT) {
            if (isBranch) {
                yield* this.walk(this.page(page.readBigUInt64LE(at + 8)));
            } else {
                const key = at + page.readUInt32LE(at + 4);
                const value = key + page.readUInt32LE(at + 8);
                yield [page.subarray(key, value), page.subarray(value, value + page.readUInt32LE(at + 12))];
            }
        }
    }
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
