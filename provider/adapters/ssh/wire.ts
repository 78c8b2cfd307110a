/** The data types of RFC 4251 5, which OpenSSH's control socket and the agent protocol share. */
import type { Readable } from "node:stream";

/** A number is a uint32, a boolean is one byte, and text and buffers get a length prefix. */
export type Field = number | boolean | string | Buffer;

export function encode(...fields: readonly Field[]): Buffer {
    return Buffer.concat(fields.flatMap(encodeField));
}

/** A message that starts with its one-byte type. */
export function encodeMessage(type: number, ...fields: readonly Field[]): Buffer {
    return Buffer.concat([Buffer.of(type), ...fields.flatMap(encodeField)]);
}

function encodeField(field: Field): Buffer[] {
    if (typeof field === "boolean") return [Buffer.of(Number(field))];
    if (typeof field === "string") return encodeField(Buffer.from(field));
    if (typeof field !== "number") return [...encodeField(field.length), field];
    const bytes = Buffer.alloc(4);
    bytes.writeUInt32BE(field);
    return [bytes];
}

/** Reads a message's fields in order. Throws if the message is too short. */
export class FieldReader {
    constructor(private unread: Buffer) {}

    byte(): number {
        return this.take(1).readUInt8();
    }

    uint32(): number {
        return this.take(4).readUInt32BE();
    }

    bytes(): Buffer {
        return this.take(this.uint32());
    }

    text(): string {
        return this.bytes().toString();
    }

    rest(): Buffer {
        return this.take(this.unread.length);
    }

    take(length: number): Buffer {
        if (length > this.unread.length) throw new Error("received a truncated SSH message");
        const taken = this.unread.subarray(0, length);
        this.unread = this.unread.subarray(length);
        return taken;
    }
}

/** Calls `onFrame` with each length-prefixed message. If that throws, the stream is destroyed with the error. */
export function readFrames(stream: Readable, onFrame: (frame: Buffer) => void): void {
    let pending: Buffer = Buffer.alloc(0);
    stream.on("data", (chunk: Buffer) => {
        pending = pending.length === 0 ? chunk : Buffer.concat([pending, chunk]);
        while (pending.length >= 4 && pending.length >= 4 + pending.readUInt32BE() && !stream.destroyed) {
            const frame = pending.subarray(4, 4 + pending.readUInt32BE());
            pending = pending.subarray(4 + frame.length);
            try {
                onFrame(frame);
            } catch (error) {
                stream.destroy(error as Error);
            }
        }
    });
}
