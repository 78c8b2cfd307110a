import type { EtcdIds } from "../../model/host";

/**
 * Reads the member and cluster IDs from the start of a write-ahead log file. Every such file begins with a checksum
 * record, followed by a metadata record with the IDs (etcd 3.4–3.6, `server/storage/wal`). Returns undefined if the
 * data is truncated or is not such a file.
 */
export function etcdIdsIn(head: Buffer): EtcdIds | undefined {
    try {
        const metadata = recordsIn(head)
            .find((record) => record.get(TYPE) === METADATA)
            ?.get(DATA);
        if (!Buffer.isBuffer(metadata)) return undefined;
        const fields = fieldsOf(metadata);
        const [memberId, clusterId] = [fields.get(NODE_ID), fields.get(CLUSTER_ID)];
        return typeof memberId === "bigint" && typeof clusterId === "bigint" ? { memberId, clusterId } : undefined;
    } catch (error) {
        if (error instanceof RangeError) return undefined;
        throw error;
    }
}

/** Protobuf field numbers of a record and of its metadata. */
const TYPE = 1;
const DATA = 3;
const NODE_ID = 1;
const CLUSTER_ID = 2;
const METADATA = 1n;
/** The metadata is the second record. */
const RECORDS = 2;
const LENGTH_SIZE = 8;
const ALIGNMENT = 8;

/** Each record starts with a 64-bit length, whose most significant byte describes the padding. */
function recordsIn(head: Buffer): Fields[] {
    const records: Fields[] = [];
    for (let at = 0; records.length < RECORDS;) {
        const size = Number(head.readBigUInt64LE(at) & 0xff_ffff_ffff_ffffn);
        const start = at + LENGTH_SIZE;
        if (start + size > head.length) throw new RangeError("cut short");
        records.push(fieldsOf(head.subarray(start, start + size)));
        at = start + Math.ceil(size / ALIGNMENT) * ALIGNMENT;
    }
    return records;
}

type Fields = ReadonlyMap<number, bigint | Buffer>;

/** Decodes the protobuf subset that these messages use: varints and bytes. Throws a RangeError for anything else. */
function fieldsOf(message: Buffer): Fields {
    const fields = new Map<number, bigint | Buffer>();
    let at = 0;
    const integer = (): bigint => {
        let value = 0n;
        for (let shift = 0n; shift < 64n; shift += 7n) {
            const byte = message.readUInt8(at);
            at += 1;
            value |= BigInt(byte & 0x7f) << shift;
            if (byte < 0x80) return value;
        }
        throw new RangeError("more than 64 bits");
    };
    while (at < message.length) {
        const tag = Number(integer());
        const wireType = tag & 7;
        if (wireType !== 0 && wireType !== 2) throw new RangeError(`wire type ${wireType}`);
        const value = integer();
        if (wireType === 0) {
            fields.set(tag >> 3, value);
            continue;
        }
        const end = at + Number(value);
        if (end > message.length) throw new RangeError("cut short");
        fields.set(tag >> 3, message.subarray(at, end));
        at = end;
    }
    return fields;
}
