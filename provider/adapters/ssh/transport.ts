/**
 * What an SSH client must provide. There are two: the ssh2 library, and the local `ssh` (`openssh/client/`). Retries,
 * pins, deadlines and session limits are implemented above these types, once for both.
 */
import type { Duplex, Readable } from "node:stream";
import type { DialFailureDiagnoser } from "./dial-failure";
import type { ExpectedHostKey, HostKey } from "./host-key";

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

/** One handshake and login. */
export interface LoginRequest {
    /** Leads to the SSH server. It may still be connecting. */
    readonly socket: Duplex;
    /** The types of host key to request, best first. */
    readonly keyTypes: readonly string[];
    /** The client must not log in to a host that presents another key. */
    readonly expectedKey: ExpectedHostKey | undefined;
    readonly diagnoser: DialFailureDiagnoser;
    /** Must be called with the key that the host presented. Returns false if it is not the expected key. */
    readonly onHostKey: (key: HostKey) => boolean;
    readonly onReady: (transport: Transport) => void;
    readonly onFailure: (error: Error) => void;
}

/** Returns a function that aborts the login, or closes the connection. */
export type StartLogin = (request: LoginRequest) => () => void;
