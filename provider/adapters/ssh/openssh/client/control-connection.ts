/**
 * Opens channels through the control socket of a master `ssh`, in the "proxy mode" of OpenSSH's PROTOCOL.mux: the master
 * relays plain RFC 4254 messages, and does all the cryptography.
 *
 * One `ssh` process per command would be slower, and would lose facts that decisions need: why a channel was refused,
 * and whether exit code 255 came from the command or from a lost connection. It would also log in again, unchecked,
 * if the master refused a session.
 */
import { EventEmitter } from "node:events";
import type { Socket } from "node:net";
import type { ChannelCallback, Transport } from "../../transport";
import { ControlChannel, MESSAGE, PACKET_SIZE, WINDOW_SIZE } from "./channel";
import { encode, encodeMessage, type Field, FieldReader, readFrames } from "../../wire";

const MUX_VERSION = 4;
const MUX_MSG_HELLO = 0x00000001;
const MUX_C_PROXY = 0x1000000f;
const MUX_S_PROXY = 0x8000000f;
const NO_PADDING = Buffer.of(0);

interface PendingOpen {
    readonly resolve: (channel: ControlChannel) => void;
    readonly reject: (error: Error) => void;
}

export class ControlConnection extends EventEmitter implements Transport {
    private readonly pendingOpens = new Map<number, PendingOpen>();
    private readonly channels = new Map<number, ControlChannel>();
    private nextId = 0;
    private isProxying = false;

    constructor(
        private readonly socket: Socket,
        private readonly onReady: () => void,
    ) {
        super();
        readFrames(socket, (frame) => {
            if (this.isProxying) this.receive(new FieldReader(frame));
            else this.receiveGreeting(new FieldReader(frame));
        });
        socket.write(encode(encode(MUX_MSG_HELLO, MUX_VERSION), encode(MUX_C_PROXY, 0)));
    }

    exec(commandLine: string, done: ChannelCallback): void {
        const reject = failWith(done);
        const resolve = (channel: ControlChannel): void =>
            channel.exec(commandLine, (isAccepted) => {
                if (isAccepted) return done(undefined, channel);
                channel.close();
                reject(new Error("the server did not start the command"));
            });
        this.open("session", [], { resolve, reject });
    }

    forwardOut(sourceAddress: string, sourcePort: number, address: string, port: number, done: ChannelCallback): void {
        const resolve = (channel: ControlChannel): void => done(undefined, channel);
        this.open("direct-tcpip", [address, port, sourceAddress, sourcePort], { resolve, reject: failWith(done) });
    }

    /** Reports the end of the master, and then ends the channels, so that their users know the cause. */
    onMasterExit(cause: Error | undefined): void {
        if (cause !== undefined && this.listenerCount("error") > 0) this.emit("error", cause);
        this.emit("close");
        for (const { reject } of this.pendingOpens.values()) reject(new Error("the connection was closed"));
        for (const channel of this.channels.values()) channel.onClosed();
    }

    private open(type: string, details: readonly Field[], pending: PendingOpen): void {
        const id = this.nextId++;
        this.pendingOpens.set(id, pending);
        this.send(MESSAGE.open, type, id, WINDOW_SIZE, PACKET_SIZE, ...details);
    }

    private receiveGreeting(fields: FieldReader): void {
        const type = fields.uint32();
        if (type === MUX_MSG_HELLO) return;
        if (type !== MUX_S_PROXY) throw new Error("its control socket does not support proxy mode");
        this.isProxying = true;
        this.onReady();
    }

    private receive(fields: FieldReader): void {
        fields.take(NO_PADDING.length);
        const type = fields.byte();
        const id = fields.uint32();
        if (type === MESSAGE.openConfirmation || type === MESSAGE.openFailure)
            return this.completeOpen(type, id, fields);
        const channel = this.channels.get(id);
        if (type !== MESSAGE.close) return channel?.receive(type, fields);
        this.channels.delete(id);
        channel?.onClosed();
    }

    private completeOpen(type: number, id: number, fields: FieldReader): void {
        const pending = this.pendingOpens.get(id);
        if (pending === undefined) return;
        this.pendingOpens.delete(id);
        if (type === MESSAGE.openFailure) {
            const reason = fields.uint32();
            return pending.reject(Object.assign(new Error(fields.text()), { reason }));
        }
        const remoteId = fields.uint32();
        const channel = new ControlChannel({
            window: fields.uint32(),
            packetSize: fields.uint32(),
            send: (messageType, ...rest) => this.send(messageType, remoteId, ...rest),
        });
        this.channels.set(id, channel);
        pending.resolve(channel);
    }

    private send(type: number, ...fields: readonly Field[]): void {
        if (this.socket.writable)
            this.socket.write(encode(Buffer.concat([NO_PADDING, encodeMessage(type, ...fields)])));
    }
}

/** Like ssh2, passes no channel with an error. */
function failWith(done: ChannelCallback): (error: Error) => void {
    return done as (error: Error) => void;
}
