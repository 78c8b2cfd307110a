/** In-memory replacements for SSH channels and TCP sockets. */
import { Duplex } from "node:stream";
import type { Sshd } from "../sshd";
import type { HttpsService } from "./http";
import type { Carrier, Link } from "./link";

/** One end of an SSH channel. The channel ends and closes like ssh2's (lib/Channel.js), and can carry a nested SSH connection. */
export class MemoryChannel extends Duplex implements Carrier {
    readonly peer: MemoryChannel;
    /** The server that has accepted this end. */
    sshd: Sshd | undefined;
    https: HttpsService | undefined;
    private readonly nested = new Set<MemoryChannel>();
    private errors: Duplex | undefined;
    private outgoing: "open" | "eof" | "closed" = "open";
    private isSevered = false;

    /** Creates both ends of the channel. `new` returns the client's end. */
    constructor(
        private readonly carrier: Carrier,
        client?: MemoryChannel,
    ) {
        super({ emitClose: false });
        const isNested = carrier instanceof MemoryChannel;
        this.peer = client ?? new MemoryChannel(isNested ? carrier.peer : carrier, this);
        if (isNested) carrier.nested.add(this);
        this.once("prefinish", () => {
            this.send(() => this.peer.endInput());
            if (this.outgoing === "open") this.outgoing = "eof";
            if (client !== undefined) this.close();
        });
    }

    get stderr(): Duplex {
        return (this.errors ??= new Duplex({
            read: () => undefined,
            write: (chunk: Buffer, _encoding, done) => {
                this.send(() => this.peer.stderr.push(chunk));
                done();
            },
        }));
    }

    send(message: () => void): void {
        if (this.outgoing !== "open") return;
        this.carrier.send(() => {
            if (!this.peer.isSevered) message();
        });
    }

    exit(code: number): void {
        this.send(() => this.peer.emit("exit", code));
    }

    /** This end closes only when the other end has confirmed. */
    close(): void {
        if (this.outgoing === "closed") return;
        this.outgoing = "closed";
        this.carrier.send(() => this.peer.sever());
    }

    /** Closes this end without confirmation. `close` is emitted once the remaining input has been read. */
    sever(): void {
        if (this.isSevered) return;
        this.isSevered = true;
        if (this.carrier instanceof MemoryChannel) this.carrier.nested.delete(this);
        this.endInput();
        this.close();
        const finish = (): void => {
            this.emit("close");
            for (const channel of this.nested) channel.sever();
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
        if (this.outgoing !== "open") return;
        const copy = Buffer.from(chunk);
        this.send(() => this.peer.push(copy));
        done();
    }

    private endInput(): void {
        this.push(null);
        this.errors?.push(null);
    }
}

/** The client's end of a TCP connection, which closes immediately when it is destroyed. */
export class MemorySocket extends MemoryChannel {
    readonly remoteAddress = "127.0.0.1";

    constructor(readonly link: Link) {
        super(link);
    }

    override destroy(): this {
        this.sever();
        return this.resume();
    }
}
