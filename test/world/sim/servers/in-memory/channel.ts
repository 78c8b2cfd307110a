/** In-memory replacements for SSH channels and TCP sockets. */
import { Duplex } from "node:stream";
import type { Sshd } from "../sshd";
import type { HttpsService } from "./http";
import type { Carrier, Link } from "./link";

/** One end of an SSH channel. The channel ends and closes like ssh2's (lib/Channel.js), and can carry a nested SSH connection. */
export class MemoryChannel extends Duplex implements Carrier {
    /** The other end of the channel. */
    readonly peer: MemoryChannel;
    /** The server that has accepted this end. */
    sshd: Sshd | undefined;
    https: HttpsService | undefined;
    private readonly nestedChannels = new Set<MemoryChannel>();
    private stderrStream: Duplex | undefined;
    private sendState: "open" | "eof" | "closed" = "open";
    private isClosed = false;

    /** Creates both ends of the channel. Callers omit `clientEnd`, and get the client's end. */
    constructor(
        private readonly carrier: Carrier,
        clientEnd?: MemoryChannel,
    ) {
        super({ emitClose: false });
        const isNested = carrier instanceof MemoryChannel;
        this.peer = clientEnd ?? new MemoryChannel(isNested ? carrier.peer : carrier, this);
        if (isNested) carrier.nestedChannels.add(this);
        this.once("prefinish", () => {
            this.send(() => this.peer.endInput());
            if (this.sendState === "open") this.sendState = "eof";
            // As in ssh2, the server's end closes the channel when it has finished writing.
            if (clientEnd !== undefined) this.close();
        });
    }

    get stderr(): Duplex {
        return (this.stderrStream ??= new Duplex({
            read: () => undefined,
            write: (chunk: Buffer, _encoding, done) => {
                this.send(() => this.peer.stderr.push(chunk));
                done();
            },
        }));
    }

    send(message: () => void): void {
        if (this.sendState !== "open") return;
        this.carrier.send(() => {
            if (!this.peer.isClosed) message();
        });
    }

    exit(code: number): void {
        this.send(() => this.peer.emit("exit", code));
    }

    /** Asks the other end to close. This end closes only when the other end has confirmed. */
    close(): void {
        if (this.sendState === "closed") return;
        this.sendState = "closed";
        this.carrier.send(() => this.peer.closeImmediately());
    }

    /** Closes this end without confirmation. `close` is emitted once the remaining input has been read. */
    closeImmediately(): void {
        if (this.isClosed) return;
        this.isClosed = true;
        if (this.carrier instanceof MemoryChannel) this.carrier.nestedChannels.delete(this);
        this.endInput();
        this.close();
        const finish = (): void => {
            this.emit("close");
            for (const channel of this.nestedChannels) channel.closeImmediately();
        };
        if (this.readableEnded) finish();
        else this.once("end", finish);
    }

    override destroy(): this {
        if (!this.writableEnded) this.end();
        this.close();
        return this;
    }

    override _read(): void {
        // The other end pushes without flow control.
    }

    override _write(chunk: Buffer, _encoding: string, done: () => void): void {
        if (this.sendState !== "open") return;
        const copy = Buffer.from(chunk);
        this.send(() => this.peer.push(copy));
        done();
    }

    private endInput(): void {
        this.push(null);
        this.stderrStream?.push(null);
    }
}

/** The client's end of a TCP connection, which closes immediately when it is destroyed. */
export class MemorySocket extends MemoryChannel {
    readonly remoteAddress = "127.0.0.1";

    constructor(readonly link: Link) {
        super(link);
    }

    override destroy(): this {
        this.closeImmediately();
        return this.resume();
    }
}
