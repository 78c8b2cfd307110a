/** Inspects the start of a stream, so that a server can detect the protocol. */
import type { Duplex } from "node:stream";

/** Waits for the client's first bytes, and leaves them in the paused stream. */
export function peek(stream: Duplex, onData: (firstChunk: Buffer) => void): void {
    stream.once("data", (firstChunk: Buffer) => {
        stream.pause().unshift(firstChunk);
        onData(firstChunk);
    });
}
