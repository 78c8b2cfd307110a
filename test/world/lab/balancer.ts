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
const CONNECT_TIMEOUT_MS = 2000;

/** Returns undefined if the backend refuses the connection or does not accept it in time. */
export async function tryConnect({ host, port }: Endpoint): Promise<net.Socket | undefined> {
    const socket = net.connect({ host, port, allowHalfOpen: true });
    try {
        await once(socket, "connect", { signal: AbortSignal.timeout(CONNECT_TIMEOUT_MS) });
        return socket;
    } catch {
        socket.destroy();
        return undefined;
    }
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
    const openSockets = new Set<net.Socket>();
    let nextIndex = 0;

    const track = (socket: net.Socket): void => {
        openSockets.add(socket);
        socket.once("close", () => openSockets.delete(socket));
    };

    const serve = async (client: net.Socket): Promise<void> => {
        track(client);
        client.on("error", () => client.destroy());
        const candidates = backends();
        const firstIndex = nextIndex++;
        for (let i = 0; i < candidates.length && !client.destroyed; i++) {
            const candidate = candidates[(firstIndex + i) % candidates.length];
            const upstream = candidate && (await tryConnect(candidate));
            if (upstream === undefined) continue;
            track(upstream);
            if (isDestroyed(client)) {
                upstream.destroy();
                return;
            }
            forward(client, upstream);
            forward(upstream, client);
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
                for (const socket of openSockets) socket.destroy();
            }),
    };
}

/** A function, because TypeScript would otherwise assume that `destroyed` cannot change across an `await`. */
function isDestroyed(socket: net.Socket): boolean {
    return socket.destroyed;
}
