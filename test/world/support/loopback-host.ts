/** A host adapter whose connections are opened directly from the test process, without SSH. */
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { Duplex } from "node:stream";
import type { Host } from "../../../provider/adapters/host";
import type { HostFacts } from "../../../provider/model/host";

export interface LoopbackHostOptions {
    readonly address?: string;
    /** File contents by path. */
    readonly files?: Readonly<Record<string, string>>;
    readonly facts?: HostFacts;
    /** Redirects a connection to another address. By default, connections go to the requested address. */
    readonly route?: (host: string, port: number) => { readonly host: string; readonly port: number };
}

/** Creates a host with the given files and facts. Accessing a method that is not implemented here throws. */
export function loopbackHost({ address = "127.0.0.1", files = {}, facts, route }: LoopbackHostOptions): Host {
    const implemented = {
        address,
        isDisconnected: false,
        keepOpen: () => () => undefined,
        bindToMachine: (): Host => host,
        probe: (): Promise<HostFacts> =>
            facts === undefined
                ? Promise.reject(new Error("this loopback host was created without facts"))
                : Promise.resolve(facts),
        readFile: async (path: string) => (files[path] === undefined ? undefined : Buffer.from(files[path])),
        // The function is async so that an exception in `route` becomes a failed connection.
        connect: async (host: string, port: number): Promise<Duplex> => {
            const socket = connect(route?.(host, port) ?? { host, port });
            await once(socket, "connect");
            return asChannel(socket);
        },
    };
    const host: Host = new Proxy(implemented as unknown as Host, {
        get: (target, name) => {
            // `await` reads `then` from every value.
            if (name in target || name === "then") return Reflect.get(target, name) as unknown;
            throw new Error(`the loopback host does not implement ${String(name)}`);
        },
    });
    return host;
}

/**
 * Hides the socket behind a plain stream, as an SSH channel does. Node.js 26 fails an HTTP request whose TCP socket has
 * unread data, and on the loopback interface the server's TLS handshake can arrive that early.
 */
function asChannel(socket: Socket): Duplex {
    const channel = new Duplex({
        allowHalfOpen: false,
        read: () => socket.resume(),
        write: (chunk: Buffer, _encoding, done) => socket.write(chunk, done),
        final: (done) => socket.end(() => done()),
        destroy(error, done) {
            socket.destroy();
            done(error);
        },
    });
    socket.on("data", (chunk) => channel.push(chunk) || socket.pause());
    socket.on("end", () => channel.push(null));
    socket.on("error", (error) => channel.destroy(error));
    return channel;
}
