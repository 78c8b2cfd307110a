import type { Readable } from "node:stream";
import { reportedElsewhere } from "../../basics/best-effort";
import type { MkeError } from "../../basics/errors";
import type { Channel } from "./transport";

/** How a remote command ended. */
export interface ExitStatus {
    /** Undefined if the command was killed by a signal, or if the server sent no status. */
    readonly code: number | undefined;
    readonly signal: string | undefined;
}

/** A command that runs on a host. */
export interface RemoteCommand {
    readonly channel: Channel;
    /** Resolves when the channel has closed. */
    readonly exit: Promise<ExitStatus>;
}

/** Resolves when the channel has closed. */
export function waitForExit(channel: Channel): Promise<ExitStatus> {
    return new Promise((resolve) => {
        let status: ExitStatus = { code: undefined, signal: undefined };
        channel.on("exit", (code: number | null, signal?: string) => {
            status = { code: code ?? undefined, signal };
        });
        channel.once("close", () => resolve(status));
    });
}

/** A promise that rejects when `abort` is called. */
export class AbortPromise {
    private readonly resolvers = Promise.withResolvers<never>();
    readonly promise = this.resolvers.promise;
    readonly abort: (error: MkeError) => void = this.resolvers.reject;

    constructor() {
        // Avoid an unhandled rejection if nothing awaits the promise any more.
        void reportedElsewhere(this.promise);
    }
}

/** Keeps the last `limit` bytes of a stream. */
export class StreamTail {
    private buffer = Buffer.alloc(0);

    constructor(
        stream: Readable,
        private readonly limit: number,
    ) {
        stream.on("data", (chunk: Buffer) => {
            const combined = Buffer.concat([this.buffer, chunk]);
            this.buffer = combined.subarray(Math.max(0, combined.length - this.limit));
        });
    }

    toString(): string {
        return this.buffer.toString();
    }
}
