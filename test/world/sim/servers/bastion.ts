/** An SSH bastion on loopback that forwards connections into the simulated network. */
import { createServer, type AddressInfo, type Server } from "node:net";
import type { Duplex } from "node:stream";
import type { ParsedKey } from "ssh2";
import type { SimWorld } from "../model/world";
import { forwardFrom } from "./forwarding";
import { MemorySocket } from "./in-memory/channel";
import { Link } from "./in-memory/link";
import { parseKey } from "./ssh-server";
import { serveSsh, type Sshd } from "./sshd";

interface Connection {
    readonly pause: () => void;
    readonly resume: () => void;
    readonly destroy: () => void;
}

/** Clients reach every simulated address through the bastion. */
export class Bastion {
    /** The listening bastions of this process, so that the in-memory transport can intercept connections to them. */
    static readonly byPort = new Map<number, Bastion>();

    private readonly listener: Server;
    private readonly sshd: Sshd;
    private readonly connections = new Set<Connection>();
    /** While true, the bastion rejects every login. */
    private isBlocked = false;

    private constructor(
        readonly world: SimWorld,
        hostKey: string,
        userKey: ParsedKey,
    ) {
        this.sshd = {
            hostKey: parseKey(hostKey),
            userKey,
            allowsUser: () => !this.isBlocked,
            forward: forwardFrom(world, undefined),
        };
        // Each command exchanges several small messages, which Nagle's algorithm would delay.
        this.listener = createServer({ noDelay: true }, (socket) =>
            this.accept(socket, {
                pause: () => socket.pause().cork(),
                resume: () => socket.resume().uncork(),
                destroy: () => socket.destroy(),
            }),
        );
    }

    static async start(world: SimWorld, hostKey: string, userKey: ParsedKey): Promise<Bastion> {
        const bastion = new Bastion(world, hostKey, userKey);
        await new Promise<void>((resolve) => bastion.listener.listen(0, "127.0.0.1", resolve));
        Bastion.byPort.set(bastion.port, bastion);
        return bastion;
    }

    connectInMemory(): MemorySocket {
        const socket = new MemorySocket(new Link());
        const { link, peer: serverEnd } = socket;
        const destroy = () => {
            serverEnd.closeImmediately();
            link.resume();
        };
        this.accept(serverEnd, { pause: () => link.pause(), resume: () => link.resume(), destroy });
        return socket;
    }

    get port(): number {
        return (this.listener.address() as AddressInfo).port;
    }

    /** Pauses all current connections, as if the client process were suspended or killed. Returns a function that resumes them. */
    pauseConnections(): () => void {
        const paused = [...this.connections];
        for (const { pause } of paused) pause();
        return () => paused.forEach(({ resume }) => resume());
    }

    /** Blocking closes all connections and rejects new ones until the bastion is unblocked. */
    setBlocked(isBlocked: boolean): void {
        this.isBlocked = isBlocked;
        if (isBlocked) for (const { destroy } of this.connections) destroy();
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
