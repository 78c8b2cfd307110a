import type { Duplex } from "node:stream";

/** Waits for the client's first bytes, and leaves them in the paused stream. */
export function peek(stream: Duplex, then: (first: Buffer) => void): void {
    stream.once("data", (first: Buffer) => {
        stream.pause().unshift(first);
        then(first);
    });
}
