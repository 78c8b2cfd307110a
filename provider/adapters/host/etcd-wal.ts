import type { EtcdIds } from "../../model/host";
import { decodeProtobuf, type ProtobufFields } from "../protobuf";

/**
 * Reads the member and cluster IDs from the start of a write-ahead log file. Every such file begins with a checksum
 * record, followed by a metadata record with the IDs (etcd 3.4–3.6, `server/storage/wal`). Returns undefined if the
 * data is truncated or is not such a file.
 */
export function parseEtcdIds(walStart: Buffer): EtcdIds | undefined {
    try {
        const metadata = parseRecords(walStart)
            .find((record) => record.get(RECORD_TYPE_FIELD) === METADATA_RECORD_TYPE)
            ?.get(RECORD_DATA_FIELD);
        if (!Buffer.isBuffer(metadata)) return undefined;
        const fields = decodeProtobuf(metadata);
        const memberId = fields.get(NODE_ID_FIELD);
        const clusterId = fields.get(CLUSTER_ID_FIELD);
        return typeof memberId === "bigint" && typeof clusterId === "bigint" ? { memberId, clusterId } : undefined;
    } catch (error) {
        if (error instanceof RangeError) return undefined;
        throw error;
    }
}

/** Protobuf field numbers of a record and of its metadata. */
const RECORD_TYPE_FIELD = 1;
const RECORD_DATA_FIELD = 3;
const NODE_ID_FIELD = 1;
const CLUSTER_ID_FIELD = 2;
const METADATA_RECORD_TYPE = 1n;
/** The metadata is the second record. */
const RECORDS_TO_READ = 2;
const LENGTH_SIZE = 8;
const ALIGNMENT = 8;

/** Each record starts with a 64-bit length, whose most significant byte describes the padding. */
function parseRecords(walStart: Buffer): ProtobufFields[] {
    const records: ProtobufFields[] = [];
    let offset = 0;
    while (records.length < RECORDS_TO_READ) {
        const size = Number(walStart.readBigUInt64LE(offset) & 0xff_ffff_ffff_ffffn);
        const start = offset + LENGTH_SIZE;
        if (start + size > walStart.length) throw new RangeError("cut short");
        records.push(decodeProtobuf(walStart.subarray(start, start + size)));
        offset = start + Math.ceil(size / ALIGNMENT) * ALIGNMENT;
    }
    return records;
}
