/** Builds the start of an etcd 3.6 write-ahead log file, from which the provider reads the member and cluster IDs. */

/** The protobuf tags of etcd's messages `walpb.Record`, `etcdserverpb.Metadata` and `walpb.Snapshot`. */
const TAG = { type: 8, crc: 16, data: 26, nodeId: 8, clusterId: 16, index: 8, term: 16 };
const RECORD_TYPE = { metadata: 1, crc: 4, snapshot: 5 };

/** Returns the first three records: a checksum, the member and cluster IDs, and an empty snapshot. The CRCs are fixed. */
export function etcdWalHeader(memberId: bigint, clusterId: bigint): Buffer {
    const metadata = [TAG.nodeId, ...varint(memberId), TAG.clusterId, ...varint(clusterId)];
    return Buffer.concat([
        frame(encodeRecord(RECORD_TYPE.crc, 0n)),
        frame(encodeRecord(RECORD_TYPE.metadata, 0x5f8e_03bbn, metadata)),
        frame(encodeRecord(RECORD_TYPE.snapshot, 0x6dbc_5d94n, [TAG.index, 0, TAG.term, 0])),
    ]);
}

function encodeRecord(type: number, crc: bigint, data?: readonly number[]): number[] {
    const header = [TAG.type, type, TAG.crc, ...varint(crc)];
    return data === undefined ? header : [...header, TAG.data, data.length, ...data];
}

/** Prefixes a protobuf record with its length, and pads the record to a multiple of 8 bytes. */
function frame(record: readonly number[]): Buffer {
    const padding = (8 - (record.length % 8)) % 8;
    const length = Buffer.alloc(8);
    length.writeUInt32LE(record.length);
    // The last byte of the length field holds the size of the padding, marked by the highest bit.
    length.writeUInt8(padding === 0 ? 0 : 0x80 | padding, 7);
    return Buffer.concat([length, Buffer.from(record), Buffer.alloc(padding)]);
}

/** Encodes a protobuf varint: 7 bits per byte, with the highest bit set on all bytes but the last. */
function varint(value: bigint): number[] {
    return value < 0x80n ? [Number(value)] : [Number(value & 0x7fn) | 0x80, ...varint(value >> 7n)];
}
