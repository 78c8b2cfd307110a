/**
 * What an SSH client must provide. There are two: the ssh2 library, and the local `ssh` (`openssh/client/`). Retries,
 * pins, deadlines and session limits are implemented above these types, once for both.
 */
import type { Duplex, Readable } from "node:stream";

/**
 * A command or a forwarded connection. A command emits "exit" with its exit code, or with null and a signal. "close"
 * follows once the server has closed the channel and all output has been read. `destroy` only requests that close.
 */
export interface Channel extends Duplex {
    readonly stderr: Readable;
    close(): void;
}

/** If the server refuses the channel, the error has the code from RFC 4254 5.1 in `reason`. */
export type ChannelCallback = (error: Error | undefined, channel: Channel) => void;

/** A connection that has logged in. */
export interface Transport {
    exec(commandLine: string, done: ChannelCallback): void;
    forwardOut(sourceAddress: string, sourcePort: number, address: string, port: number, done: ChannelCallback): void;
    on(event: "error", listener: (error: Error) => void): void;
    once(event: "close", listener: () => void): void;
}
