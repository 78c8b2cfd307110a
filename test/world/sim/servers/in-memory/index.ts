/** SSH without the wire: a provider in this process reaches the simulated hosts without key exchange, packets or sockets. */
import net from "node:net";
import ssh2 from "ssh2";
import { MemorySocket } from "./channel";
import { MemoryClient } from "./client";
import { Link } from "./link";

/** The bastions of this process, by the loopback port on which they listen. */
export const bastions = new Map<number, (socket: MemorySocket) => void>();

const { connect } = net;
const { Client } = ssh2;

export type SshTransport = "wire" | "memory";

/** Applies to the connections that this process opens to its own bastions from now on. The default is `wire`. */
export function useSshTransport(transport: SshTransport): void {
    Object.assign(net, { connect: transport === "wire" ? connect : connectInMemory });
    Object.assign(ssh2, { Client: transport === "wire" ? Client : MemoryClient });
}

function connectInMemory(options: net.TcpNetConnectOpts, ...rest: []): net.Socket | MemorySocket {
    const accept = options.host === "127.0.0.1" ? bastions.get(options.port) : undefined;
    if (accept === undefined) return connect(options, ...rest);
    const socket = new MemorySocket(new Link());
    accept(socket);
    return socket;
}
