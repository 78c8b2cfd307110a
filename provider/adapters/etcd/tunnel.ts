import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import type { Duplex } from "node:stream";
import { Deadline } from "../../basics/deadline";
import { ConnectionError, messageOf } from "../../basics/errors";
import type { HostView } from "../host";

/**
 * Forwards a local loopback port through a host, because gRPC needs an address and cannot use a stream. Other local
 * users can connect to the port, but etcd's TLS requires the client certificate.
 */
export class Tunnel {
    /** Why the last connection failed. gRPC does not report the cause. */
    lastError: unknown;
    private readonly sockets = new Set<Socket>();

    private constructor(
        private readonly server: Server,
        private readonly dial: () => Promise<Duplex>,
    ) {
        server.on("connection", (socket) => void this.forward(socket));
    }

    static async open(sshHost: HostView, target: { host: string; port: number }, dialTimeout: number): Promise<Tunnel> {
        const server = createServer({ pauseOnConnect: true, noDelay: true });
        const tunnel = new Tunnel(server, () => sshHost.connect(target.host, target.port, Deadline.after(dialTimeout)));
        await new Promise<void>((resolve, reject) => {
            server.once("error", (cause) => reject(listenError(sshHost, cause)));
            server.listen(0, "127.0.0.1", resolve);
        });
        // An unclosed client must not keep the CLI from exiting.
        server.unref();
        return tunnel;
    }

    get port(): number {
        return (this.server.address() as AddressInfo).port;
    }

    close(): void {
        this.server.close();
        for (const socket of this.sockets) socket.destroy();
    }

    private async forward(socket: Socket): Promise<void> {
        this.sockets.add(socket);
        socket.once("close", () => this.sockets.delete(socket));
        socket.on("error", () => socket.destroy());
        try {
            const remote = await this.dial();
            this.lastError = undefined;
            remote.on("error", (error) => this.fail(socket, error));
            remote.once("close", () => socket.destroy());
            socket.once("close", () => remote.destroy());
            if (socket.destroyed) remote.destroy();
            socket.pipe(remote).pipe(socket);
        } catch (error) {
            this.fail(socket, error);
        }
    }

    private fail(socket: Socket, error: unknown): void {
        this.lastError = error;
        socket.destroy();
    }
}

function listenError(sshHost: HostView, cause: unknown): ConnectionError {
    return new ConnectionError({
        stage: "connecting to etcd",
        host: sshHost.address,
        what: `cannot listen on this machine's loopback: ${messageOf(cause)}`,
        cause,
    });
}
