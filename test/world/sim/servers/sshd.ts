/** SSH authentication and channel handling, shared by the bastion and the simulated hosts. */
import type { Duplex, Writable } from "node:stream";
import { type AuthContext, type Connection, type ParsedKey, Server } from "ssh2";
import { MemoryChannel } from "./in-memory/channel";

/** Reason codes for a failed channel request (RFC 4254, section 5.1). */
export const PROHIBITED = 1;
export const CONNECT_FAILED = 2;

/** The server's end of a channel. */
export interface Channel extends Duplex {
    readonly stderr: Writable;
    exit(code: number): void;
}

/** A client's request for a channel. */
export interface ChannelRequest {
    readonly accept: () => Channel;
    readonly refuse: (reason: number, text: string) => void;
}

/** The behaviour of a simulated SSH server, for both the real protocol and its in-memory replacement. */
export interface Sshd {
    readonly hostKey: ParsedKey;
    readonly userKey: ParsedKey;
    readonly allowsUser: (user: string) => boolean;
    readonly forward: (address: string, port: number, request: ChannelRequest) => void;
    readonly exec?: (line: string, accept: () => Channel, reject: () => void) => void;
}

/** An in-memory client calls `sshd` directly. Any other stream carries the real SSH protocol. */
export function serveSsh(stream: Duplex, sshd: Sshd): void {
    stream.on("error", () => undefined);
    if (stream instanceof MemoryChannel) {
        stream.resume().sshd = sshd;
        return;
    }
    const server = new Server({ hostKeys: [{ key: sshd.hostKey }] }, (connection) =>
        serveRealProtocol(connection, sshd),
    );
    server.injectSocket(stream as never);
}

export function isAuthorized({ allowsUser, userKey }: Sshd, user: string, publicKey: Buffer): boolean {
    return allowsUser(user) && publicKey.equals(userKey.getPublicSSH());
}

function serveRealProtocol(connection: Connection, sshd: Sshd): void {
    const { exec, forward } = sshd;
    const refuse = withFailureReasons(connection);
    connection.on("error", () => undefined);
    connection.on("authentication", (context) => authenticate(context, sshd));
    connection.on("tcpip", (accept, reject, { destIP, destPort }) =>
        forward(destIP, destPort, { accept, refuse: (reason, text) => refuse(reject, reason, text) }),
    );
    if (exec === undefined) return;
    connection.on("session", (acceptSession) => {
        const session = acceptSession();
        session.on("exec", (accept, reject, { command }) => exec(command, accept, reject));
        // ssh2 passes no `accept` function if the client wants no reply.
        session.on("signal", (accept) => (accept as (() => void) | undefined)?.());
    });
}

function authenticate(context: AuthContext, sshd: Sshd): void {
    if (context.method !== "publickey" || !isAuthorized(sshd, context.username, context.key.data))
        return context.reject(["publickey"]);
    if (context.signature !== undefined && context.blob !== undefined) {
        // ssh2 returns an error instead of false for a signature that it cannot read.
        const verification: unknown = sshd.userKey.verify(context.blob, context.signature, context.hashAlgo);
        if (verification !== true) return context.reject();
    }
    context.accept();
}

/** The private method with which ssh2 rejects a channel. */
interface Protocol {
    channelOpenFail(sender: number, reason: number, text: string): void;
}

/**
 * Returns a function that rejects a channel with a reason, which ssh2's server cannot do. OpenSSH sends the error text
 * with `CONNECT_FAILED`, and "open failed" if forwarding is prohibited (serverloop.c, channels.c).
 */
function withFailureReasons(connection: Connection): (reject: () => void, reason: number, text: string) => void {
    const protocol = (connection as unknown as { readonly _protocol: Protocol })._protocol;
    const send = protocol.channelOpenFail.bind(protocol);
    let failure: { reason: number; text: string } | undefined;
    protocol.channelOpenFail = (sender, reason, text) => send(sender, failure?.reason ?? reason, failure?.text ?? text);
    return (reject, reason, text) => {
        failure = { reason, text };
        reject();
        failure = undefined;
    };
}
