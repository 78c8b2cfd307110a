import { createServer, type AddressInfo, type Server as NetServer, type Socket } from "node:net";
import type { Duplex } from "node:stream";
import type { ParsedKey } from "ssh2";
import type { World } from "../model/world";
import { forwardFrom } from "./forwarding";
import { MemorySocket } from "./in-memory/channel";
import { Link } from "./in-memory/link";
import { parseKey } from "./ssh-server";
import { serveSsh, type Sshd } from "./sshd";

interface Connection {
    readonly hold: () => void;
    readonly release: () => void;
    readonly destroy: () => void;
}

/** The one server that listens: an SSH bastion on loopback, whose forwarded connections end inside the simulation. */
export class Bastion {
    static readonly byPort = new Map<number, Bastion>();

    private readonly listener: NetServer;
    private readonly sshd: Sshd;
    private readonly connections = new Set<Connection>();
    /** Nobody is let in. */
    private closed = false;

    private constructor(world: World, hostKey: string, userKey: ParsedKey) {
        this.sshd = {
            hostKey: parseKey(hostKey),
            userKey,
            admits: () => !this.closed,
            forward: forwardFrom(world, undefined),
        };
        // Each command is some small messages back and forth, which must not wait for each other.
        this.listener = createServer({ noDelay: true }, (socket) => this.accept(socket, onWire(socket)));
    }

    static async start(world: World, hostKey: string, userKey: ParsedKey): Promise<Bastion> {
        const bastion = new Bastion(world, hostKey, userKey);
        await new Promise<void>((resolve) => bastion.listener.listen(0, "127.0.0.1", resolve));
        Bastion.byPort.set(bastion.port, bastion);
        return bastion;
    }

    connectInMemory(): MemorySocket {
        const socket = new MemorySocket(new Link());
        this.accept(socket.peer, inMemory(socket));
        return socket;
    }

    get port(): number {
        return (this.listener.address() as AddressInfo).port;
    }

    /**
     * Its connections of now say nothing more, as when the process at their other end is suspended or killed. Answers how they go on.
     */
    hold(): () => void {
        const held = [...this.connections];
        for (const { hold } of held) hold();
        return () => held.forEach(({ release }) => release());
    }

    /** All connections break, and no others are made until it is opened again. */
    shut(closed: boolean): void {
        this.closed = closed;
        if (closed) for (const { destroy } of this.connections) destroy();
    }

    close(): Promise<void> {
        if (this.listener.listening) Bastion.byPort.delete(this.port);
        for (const { destroy } of this.connections) destroy();
        return new Promise((resolve) => this.listener.close(() => resolve()));
    }

    private accept(stream: Duplex, connection: Connection): void {
        this.connections.add(connection);
        stream.once("close", () => this.connections.delete(connection));
        serveSsh(stream, this.sshd);
    }
}

function onWire(socket: Socket): Connection {
    return {
        hold: () => socket.pause().cork(),
        release: () => socket.resume().uncork(),
        destroy: () => socket.destroy(),
    };
}

function inMemory({ link, peer }: MemorySocket): Connection {
    return {
        hold: () => link.hold(),
        release: () => link.release(),
        destroy() {
            peer.sever();
            link.release();
        },
    };
}
