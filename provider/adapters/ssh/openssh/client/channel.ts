/** One channel of the SSH connection protocol (RFC 4254 5), with its flow control. */
import { Duplex, Readable } from "node:stream";
import type { Channel } from "../../transport";
import type { Field, FieldReader } from "../../wire";

export const MESSAGE = {
    open: 90,
    openConfirmation: 91,
    openFailure: 92,
    windowAdjust: 93,
    data: 94,
    extendedData: 95,
    eof: 96,
    close: 97,
    request: 98,
    success: 99,
    failure: 100,
} as const;

/** In bytes. These are OpenSSH's own values. */
export const WINDOW_SIZE = 2 * 1024 * 1024;
export const PACKET_SIZE = 32 * 1024;

/** The server's end of a channel. */
export interface RemoteEnd {
    readonly window: number;
    readonly packetSize: number;
    readonly send: (type: number, ...fields: readonly Field[]) => void;
}

export class ControlChannel extends Duplex implements Channel {
    readonly stderr: Readable = new Readable({ read: () => this.onDemand(this.stderr) });
    private sendWindow: number;
    private receiveWindow = WINDOW_SIZE;
    /** The outputs whose reader is behind. The server gets no more window until they have caught up. */
    private readonly fullOutputs = new Set<Readable>();
    private pendingWrite: { data: Buffer; readonly done: () => void } | undefined;
    private onReply: ((isAccepted: boolean) => void) | undefined;
    private hasOutputEnded = false;
    private isClosing = false;

    constructor(private readonly remote: RemoteEnd) {
        super({ emitClose: false, autoDestroy: false });
        this.sendWindow = remote.window;
    }

    exec(commandLine: string, onReply: (isAccepted: boolean) => void): void {
        this.onReply = onReply;
        this.send(MESSAGE.request, "exec", true, commandLine);
    }

    close(): void {
        this.send(MESSAGE.close);
        this.isClosing = true;
        this.flush();
    }

    override destroy(): this {
        this.end();
        this.close();
        return this;
    }

    /** Handles a message from the server, other than the one that closes the channel. */
    receive(type: number, fields: FieldReader): void {
        switch (type) {
            case MESSAGE.windowAdjust:
                this.sendWindow += fields.uint32();
                return this.flush();
            case MESSAGE.data:
                return this.deliver(this, fields.bytes());
            case MESSAGE.extendedData:
                // The only type of extended data is stderr.
                fields.uint32();
                return this.deliver(this.stderr, fields.bytes());
            case MESSAGE.eof:
                return this.endOutput();
            case MESSAGE.request:
                return this.receiveRequest(fields);
            case MESSAGE.success:
            case MESSAGE.failure:
                return this.reply(type === MESSAGE.success);
            default:
                throw new Error(`received an unexpected SSH message (${type})`);
        }
    }

    /** The server has closed the channel, or the connection has ended. */
    onClosed(): void {
        this.close();
        this.reply(false);
        this.endOutput();
        if (this.readableEnded) this.emit("close");
        else this.once("end", () => this.emit("close"));
    }

    override _read(): void {
        this.onDemand(this);
    }

    override _write(data: Buffer, _encoding: BufferEncoding, done: () => void): void {
        this.pendingWrite = { data, done };
        this.flush();
    }

    override _final(done: () => void): void {
        this.send(MESSAGE.eof);
        done();
    }

    /** Sends as much of the pending write as the window allows. A closed channel discards it. */
    private flush(): void {
        const write = this.pendingWrite;
        if (write === undefined) return;
        while (write.data.length > 0 && !this.isClosing) {
            const size = Math.min(write.data.length, this.sendWindow, this.remote.packetSize, PACKET_SIZE);
            if (size === 0) return;
            this.send(MESSAGE.data, write.data.subarray(0, size));
            this.sendWindow -= size;
            write.data = write.data.subarray(size);
        }
        this.pendingWrite = undefined;
        write.done();
    }

    private deliver(output: Readable, data: Buffer): void {
        this.receiveWindow -= data.length;
        if (this.receiveWindow < 0) throw new Error("the server sent more data than the channel's window allows");
        if (!this.hasOutputEnded && !output.push(data)) this.fullOutputs.add(output);
        this.refillWindow();
    }

    private onDemand(output: Readable): void {
        this.fullOutputs.delete(output);
        this.refillWindow();
    }

    private refillWindow(): void {
        if (this.fullOutputs.size > 0 || this.receiveWindow > WINDOW_SIZE / 2) return;
        this.send(MESSAGE.windowAdjust, WINDOW_SIZE - this.receiveWindow);
        this.receiveWindow = WINDOW_SIZE;
    }

    private endOutput(): void {
        if (this.hasOutputEnded) return;
        this.hasOutputEnded = true;
        this.push(null);
        this.stderr.push(null);
    }

    private receiveRequest(fields: FieldReader): void {
        const name = fields.text();
        // sshd's ClientAliveInterval probes an open channel, and accepts any reply.
        if (fields.byte() !== 0) this.send(MESSAGE.failure);
        if (name === "exit-status") this.emit("exit", fields.uint32());
        if (name === "exit-signal") this.emit("exit", null, `SIG${fields.text()}`);
    }

    private reply(isAccepted: boolean): void {
        const { onReply } = this;
        this.onReply = undefined;
        onReply?.(isAccepted);
    }

    private send(type: number, ...fields: readonly Field[]): void {
        if (!this.isClosing) this.remote.send(type, ...fields);
    }
}
