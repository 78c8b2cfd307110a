import type { Duplex } from "node:stream";
import { reportedElsewhere } from "../../basics/best-effort";
import { awaitWithDeadline, type Deadline } from "../../basics/deadline";
import {
    adviceText,
    ConnectionError,
    type ErrorDetails,
    forwardingForbiddenError,
    isDropped,
    messageOf,
    TimeoutError,
} from "../../basics/errors";
import { formatHostPort } from "../../model/addresses";
import type { HostPort } from "../k0s/api-address";
import { networkFailureOf } from "./relay-command";
import { type RemoteCommand, StreamTail } from "./remote-command";

/** How much of a login shell's output is kept for an error message. */
const TAIL_BYTES = 4096;

/** The client's side of one command of relay-command.ts, until its connection is open. */
export class Relay {
    private readonly stderr: StreamTail;
    private readonly context: Pick<ErrorDetails, "stage" | "host">;
    /** Rejects when the command or its SSH connection has ended. */
    private readonly failure: Promise<never>;
    /** The end of the output since the last marker. */
    private output = "";

    constructor(
        private readonly command: RemoteCommand,
        sshHost: string,
        private readonly target: HostPort,
        private readonly marker: string,
    ) {
        const { channel, exit } = command;
        this.context = { stage: `connecting to ${formatHostPort(target)}`, host: sshHost };
        this.stderr = new StreamTail(channel.stderr, TAIL_BYTES);
        this.failure = new Promise((_, reject) => {
            channel.once("error", (cause: unknown) => reject(this.interruptedError(cause)));
            void exit.then(({ code }) =>
                reject(code === undefined ? this.interruptedError() : this.unusableError(code)),
            );
        });
        void reportedElsewhere(this.failure);
    }

    /** Resolves when the host has begun to connect. */
    async started(deadline: Deadline): Promise<void> {
        await this.expect(["dialing"], deadline, () => {
            const what = "the tunnel's command did not start in time";
            const advice = "Check for a shell startup file or forced command that is slow, or waits for input.";
            return new ConnectionError({ ...this.context, source: "tunnel", what, advice });
        });
    }

    /** Resolves to the connection, or fails as a port forward does. */
    async connected(deadline: Deadline): Promise<Duplex> {
        const what = deadline.input === undefined ? "no response" : `no response (${deadline.input})`;
        const status = await this.expect(
            ["open", "failed"],
            deadline,
            () => new TimeoutError({ ...this.context, what }),
        );
        const { channel } = this.command;
        if (status === "open") return channel;
        channel.destroy();
        const reason = networkFailureOf(this.output, this.target.host);
        if (reason === undefined) throw this.unusableError();
        const kind = reason === "Connection refused" ? "port-closed" : "no-response";
        throw new ConnectionError({ ...this.context, what: reason, kind });
    }

    /** Reads up to the end of a line with the marker and one of `words`, and returns that word. */
    private async expect(words: readonly string[], deadline: Deadline, onTimeout: () => Error): Promise<string> {
        const { channel } = this.command;
        const line = new RegExp(`${this.marker} (${words.join("|")})\n`);
        this.output = "";
        const { promise: found, resolve } = Promise.withResolvers<string>();
        const read = (): void => {
            for (let chunk: unknown = channel.read(); Buffer.isBuffer(chunk); chunk = channel.read()) {
                const text = this.output + chunk.toString("latin1");
                const match = line.exec(text);
                this.output = text.slice(0, match?.index).slice(-TAIL_BYTES);
                if (match === null) continue;
                // Unlike `pause`, this leaves the stream as its next reader expects a new stream to be.
                channel.off("readable", read);
                channel.unshift(Buffer.from(text.slice(match.index + match[0].length), "latin1"));
                return resolve(match[1] ?? "");
            }
        };
        try {
            channel.on("readable", read);
            read();
            return await awaitWithDeadline(deadline, Promise.race([found, this.failure]), onTimeout);
        } catch (error) {
            channel.off("readable", read);
            channel.destroy();
            throw error;
        }
    }

    private interruptedError(cause?: unknown): ConnectionError {
        const what = cause === undefined ? "the tunnel's command was interrupted" : messageOf(cause);
        const kind = cause === undefined || isDropped(cause) ? "dropped" : "no-response";
        return new ConnectionError({ ...this.context, source: "tunnel", what, cause, kind });
    }

    private unusableError(exitCode?: number): ConnectionError {
        return forwardingForbiddenError({
            ...this.context,
            what: 'the command of `connection.tunnel: "command"` does not work on this host',
            exitCode,
            evidence: `${this.output}\n${this.stderr.toString()}`,
            advice: adviceText([
                "The SSH user must be able to run `cat` and a `bash` that supports /dev/tcp, without sudo.",
                "Install them, or allow port forwarding in sshd and remove `connection.tunnel`.",
            ]),
        });
    }
}
