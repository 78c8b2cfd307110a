/** An SSH client for the in-memory transport. */
import { Client, type ClientCallback, type ClientChannel, type ConnectConfig, type ParsedKey } from "ssh2";
import { CONNECT_FAILED, isAuthorized, type ChannelRequest, type Sshd } from "../sshd";
import { MemoryChannel } from "./channel";

/** The part of the provider's ssh2 configuration that the in-memory client uses. */
interface Config {
    readonly algorithms: { readonly serverHostKey: readonly string[] };
    readonly hostVerifier: (key: Buffer) => boolean;
    readonly authHandler: readonly { readonly username: string; readonly key?: ParsedKey }[];
    readonly keepaliveInterval: number;
    readonly keepaliveCountMax: number;
}

/** A channel request that can also fail after the channel has opened, as a rejected command does. */
type ExecRequest = ChannelRequest & { readonly fail: (error: Error) => void };
type OpenCallback = (error: Error | undefined, channel?: ClientChannel) => void;

/**
 * On a `MemoryChannel`, the client calls the simulated sshd directly and fails with ssh2's errors. On other streams, it
 * behaves as ssh2's client.
 */
export class MemoryClient extends Client {
    private stream: MemoryChannel | undefined;
    private readonly pendingOpens = new Set<OpenCallback>();

    override connect(config: ConnectConfig): this {
        const { sock: stream } = config;
        if (!(stream instanceof MemoryChannel)) return super.connect(config);
        this.stream = stream;
        stream.on("error", (error) => this.emit("error", Object.assign(error, { level: "client-socket" })));
        stream.resume().once("close", () => {
            this.emit("close");
            for (const callback of this.pendingOpens) callback(new Error("No response from server"));
        });
        // The login takes one round trip.
        sendToServer(stream, (sshd) => stream.peer.send(() => this.logIn(stream, sshd, config as unknown as Config)));
        return this;
    }

    override exec(line: string, ...rest: readonly unknown[]): this {
        if (this.stream === undefined) return super.exec(line, ...(rest as [ClientCallback]));
        return this.open(this.stream, rest.at(-1) as OpenCallback, (sshd, request) => {
            if (sshd.exec === undefined) request.refuse(CONNECT_FAILED, "");
            else sshd.exec(line, request.accept, () => request.fail(new Error("Unable to exec")));
        });
    }

    override forwardOut(
        sourceIp: string,
        sourcePort: number,
        address: string,
        port: number,
        callback?: ClientCallback,
    ): this {
        if (this.stream === undefined) return super.forwardOut(sourceIp, sourcePort, address, port, callback);
        return this.open(this.stream, callback as OpenCallback, (sshd, request) =>
            sshd.forward(address, port, request),
        );
    }

    override end(): this {
        const { stream } = this;
        if (stream === undefined) return super.end();
        stream.send(() => stream.peer.destroy());
        if (stream.writable) stream.end();
        return this;
    }

    private logIn(stream: MemoryChannel, sshd: Sshd, config: Config): void {
        const { hostKey } = sshd;
        if (!config.algorithms.serverHostKey.includes(hostKey.type))
            return this.fail("handshake", "Handshake failed: no matching host key format");
        if (!config.hostVerifier(hostKey.getPublicSSH()))
            return this.fail("handshake", "Host denied (verification failed)");
        if (!config.authHandler.some(({ username, key }) => key && isAuthorized(sshd, username, key.getPublicSSH())))
            return this.fail("client-authentication", "All configured authentication methods failed");
        this.keepAlive(stream, config);
        this.emit("ready");
    }

    private keepAlive(stream: MemoryChannel, { keepaliveInterval, keepaliveCountMax }: Config): void {
        let missedReplies = 0;
        const timer = setInterval(() => {
            missedReplies += 1;
            if (missedReplies <= keepaliveCountMax)
                return stream.send(() => stream.peer.send(() => (missedReplies = 0)));
            clearInterval(timer);
            this.fail("client-timeout", "Keepalive timeout");
        }, keepaliveInterval);
        stream.once("close", () => clearInterval(timer));
    }

    private fail(level: string, message: string): void {
        this.emit("error", Object.assign(new Error(message), { level }));
        this.stream?.destroy();
    }

    /** Requests a channel. `serve` runs at the server's end, and `callback` gets the result at the client's end. */
    private open(
        stream: MemoryChannel,
        callback: OpenCallback,
        serve: (sshd: Sshd, request: ExecRequest) => void,
    ): this {
        if (!stream.writable) throw new Error("Not connected");
        this.pendingOpens.add(callback);
        const reply: OpenCallback = (...result) =>
            stream.peer.send(() => {
                this.pendingOpens.delete(callback);
                callback(...result);
            });
        sendToServer(stream, (sshd) =>
            serve(sshd, {
                accept() {
                    const channel = new MemoryChannel(stream);
                    reply(undefined, channel as unknown as ClientChannel);
                    return channel.peer;
                },
                refuse: (reason, text) =>
                    reply(Object.assign(new Error(`(SSH) Channel open failure: ${text}`), { reason })),
                fail: reply,
            }),
        );
        return this;
    }
}

/** Delivers a request to the sshd at the other end. Any other service never responds. */
function sendToServer(stream: MemoryChannel, request: (sshd: Sshd) => void): void {
    stream.send(() => {
        if (stream.peer.sshd !== undefined) request(stream.peer.sshd);
    });
}
