/** A round-robin TCP load balancer that serves as the external address of the lab's API. */
import { once } from "node:events";
import net from "node:net";

export interface Balancer {
    close(): Promise<void>;
}

export interface Endpoint {
    readonly host: string;
    readonly port: number;
}

/** How long a backend may take to accept a connection before the next one is tried. */
const connectTimeoutMs = 2000;

export function connect(backend: Endpoint): Promise<net.Socket> {
    return new Promise((resolve, reject) => {
        const socket = net.connect({ host: backend.host, port: backend.port, allowHalfOpen: true });
        const timer = setTimeout(() => {
            socket.destroy(
                new Error(
                    `${backend.host}:${backend.port} did not accept the connection within ${connectTimeoutMs} ms`,
                ),
            );
        }, connectTimeoutMs);
        socket.once("connect", () => {
            clearTimeout(timer);
            socket.removeAllListeners("error");
            resolve(socket);
        });
        socket.once("error", (error) => {
            clearTimeout(timer);
            reject(error);
        });
    });
}

/** Forwards data and the end of the stream. If `from` closes without ending the stream, destroys `to`. */
function forward(from: net.Socket, to: net.Socket): void {
    from.on("error", () => from.destroy());
    from.once("close", () => {
        if (!from.readableEnded) to.destroy();
    });
    from.pipe(to);
}

/**
 * Forwards each connection to the next backend that accepts it. `backends` is called for every connection, so a test
 * can add and remove controllers while the balancer runs.
 */
export async function startBalancer(listen: Endpoint, backends: () => readonly Endpoint[]): Promise<Balancer> {
    const open = new Set<net.Socket>();
    let nextIndex = 0;

    const track = (socket: net.Socket): void => {
        open.add(socket);
        socket.once("close", () => open.delete(socket));
    };

    const serve = async (client: net.Socket): Promise<void> => {
        track(client);
        client.on("error", () => client.destroy());
        const candidates = backends();
        const first = nextIndex++;
        for (let i = 0; i < candidates.length && !client.destroyed; i++) {
            const candidate = candidates[(first + i) % candidates.length];
            const server = candidate && (await connect(candidate).catch(() => undefined));
            if (server === undefined) continue;
            track(server);
            if (isDestroyed(client)) {
                server.destroy();
                return;
            }
            forward(client, server);
            forward(server, client);
            return;
        }
        client.destroy();
    };

    // Either side may half-close a connection.
    const server = net.createServer({ allowHalfOpen: true }, (client) => void serve(client));
    await once(server.listen(listen.port, listen.host), "listening");

    return {
        close: () =>
            new Promise<void>((resolve, reject) => {
                server.close((error) => (error === undefined ? resolve() : reject(error)));
                for (const socket of open) socket.destroy();
            }),
    };
}

/** A function, because TypeScript would otherwise assume that `destroyed` cannot change across an `await`. */
function isDestroyed(socket: net.Socket): boolean {
    return socket.destroyed;
}
