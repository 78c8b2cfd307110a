const WIRE_TYPE_VARINT = 0;
const WIRE_TYPE_BYTES = 2;

export type ProtobufFields = ReadonlyMap<number, bigint | Buffer>;

/** Decodes the protobuf subset that etcd and Kubernetes use: varints and bytes. Otherwise throws a RangeError. */
export function decodeProtobuf(message: Buffer): ProtobufFields {
    const fields = new Map<number, bigint | Buffer>();
    let offset = 0;
    const readVarint = (): bigint => {
        let value = 0n;
        for (let shift = 0n; shift < 64n; shift += 7n) {
            const byte = message.readUInt8(offset);
            offset += 1;
            value |= BigInt(byte & 0x7f) << shift;
            if (byte < 0x80) return value;
        }
        throw new RangeError("more than 64 bits");
    };
    while (offset < message.length) {
        const tag = Number(readVarint());
        // A tag holds the wire type in its lowest three bits, and the field number in the rest.
        const wireType = tag & 7;
        const fieldNumber = tag >> 3;
        if (wireType !== WIRE_TYPE_VARINT && wireType !== WIRE_TYPE_BYTES)
            throw new RangeError(`wire type ${wireType}`);
        if (wireType === WIRE_TYPE_VARINT) {
            fields.set(fieldNumber, readVarint());
            continue;
        }
        const length = Number(readVarint());
        const end = offset + length;
        if (end > message.length) throw new RangeError("cut short");
        fields.set(fieldNumber, message.subarray(offset, end));
        offset = end;
    }
    return fields;
}
