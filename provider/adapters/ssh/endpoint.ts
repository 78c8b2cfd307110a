import { createHash } from "node:crypto";
import type { Duplex } from "node:stream";
import type { Deadline } from "../../basics/deadline";
import { ConnectionError, type MkeError } from "../../basics/errors";
import type { Connection, ProxyConnection } from "../../model/inputs";
import { DEFAULT_LOGIN } from "../../model/ssh-login";
import type { Login } from "./credentials";
import { keyWith } from "./host-key";
import { type Bound, type Origin, originKey } from "./origin";
import type { RemoteCommand } from "./run";
import { Queue } from "../../basics/queue";
import type { SshSession } from "./session";
import { SharedConnections } from "./shared-connections";

/** sshd randomly drops new connections once ten, from any client, are unauthenticated (MaxStartups 10:30:100). */
const DIALS_AT_ONCE = 4;

/**
 * One operation's access to one SSH server. It connects on demand and reconnects after a failure. The first connection
 * pins the IP address and host key for all later ones, even if DNS changes.
 */
export class SshEndpoint {
    private origin: Origin | undefined;
    private session: SshSession | undefined;

    /** `known`: the fingerprint that the host key must have if the connection has no `hostKey`. */
    constructor(
        private readonly connections: SharedConnections,
        private known?: string,
    ) {}

    /** Stops requiring the fingerprint that was passed to the constructor. */
    forgetKey(): void {
        this.known = undefined;
    }

    /** The last connection has closed. The next use reconnects. */
    get isLost(): boolean {
        return this.session !== undefined && !this.connections.isSessionOpen(this.session);
    }

    /** Keeps idle connections open until the returned function is called. */
    keep(): () => void {
        return this.connections.keep();
    }

    /** The fingerprint (`SHA256:…`) of the key that the host presented. */
    async hostKeyFingerprint(deadline: Deadline): Promise<string> {
        return (await this.connected(deadline)).origin.hostKey.fingerprint;
    }

    /** The user that is logged in, which the OpenSSH configuration may determine. */
    async user(deadline: Deadline): Promise<string> {
        return (await this.connected(deadline)).user;
    }

    /** Starts a command; `onAbort` is called when its deadline passes or its connection breaks. */
    async exec(line: string, deadline: Deadline, onAbort: (error: MkeError) => void): Promise<RemoteCommand> {
        return this.retryIfConnectionBroke(deadline, (session) => session.exec(line, deadline, onAbort));
    }

    /** Opens a TCP connection from the host. */
    async forward(address: string, port: number, deadline: Deadline): Promise<Duplex> {
        return this.retryIfConnectionBroke(deadline, (session) => session.forward(address, port, deadline));
    }

    /** Closes the connections, even if other operations are using them. */
    close(): void {
        this.connections.close();
    }

    /**
     * A pooled connection may have broken unnoticed since its last use. Nothing has run on the host in that case, so
     * `use` is retried once on a new connection.
     */
    private async retryIfConnectionBroke<T>(deadline: Deadline, use: (session: SshSession) => Promise<T>): Promise<T> {
        const session = await this.connected(deadline);
        try {
            return await use(session);
        } catch (error) {
            const isBroken =
                error instanceof ConnectionError && error.retryable && !this.connections.isSessionOpen(session);
            if (!isBroken) throw error;
            return use(await this.connected(deadline));
        }
    }

    /** What a connection must match: the first connection's address and host key, or else the pinned fingerprint. */
    private get bound(): Bound | undefined {
        if (this.origin !== undefined || this.known === undefined) return this.origin;
        return { hostKey: keyWith(this.known) };
    }

    private async connected(deadline: Deadline): Promise<SshSession> {
        for (;;) {
            const session = await this.connections.connected(this.bound, deadline);
            // If two first uses race, the first to connect pins the machine for both.
            this.origin ??= session.origin;
            if (originKey(session.origin) === originKey(this.origin)) return (this.session = session);
        }
    }
}

/** All SSH connections of this process. */
export class SshPool {
    private readonly shared = new Map<string, SharedConnections>();
    private readonly dialSlots = new Map<string, Queue>();

    /** Each operation needs its own endpoint. `known`: see SshEndpoint. */
    endpoint(host: string, connection: Connection, known?: string): SshEndpoint {
        const { proxy, sudoPassword: _, ...login } = connection;
        return new SshEndpoint(this.connectionsThrough(host, login, proxy), known);
    }

    /** Closes all connections; the pool can be used again. */
    closeAll(): void {
        for (const connections of this.shared.values()) connections.close();
    }

    private connectionsThrough(host: string, login: Login, proxy: ProxyConnection | undefined): SharedConnections {
        const key = keyOf(host, login, proxy);
        const connections = this.shared.get(key) ?? this.connectionsTo(host, login, proxy);
        this.shared.set(key, connections);
        return connections;
    }

    private connectionsTo(host: string, login: Login, proxy: ProxyConnection | undefined): SharedConnections {
        const { port = DEFAULT_LOGIN.port } = login;
        const slot = this.dialSlot(host, port);
        if (proxy === undefined) return new SharedConnections({ host, login, open: undefined, slot });
        const open = (limit: Deadline): Promise<Duplex> =>
            new SshEndpoint(this.connectionsThrough(proxy.host, proxy, undefined)).forward(host, port, limit);
        return new SharedConnections({ host, login, open, slot });
    }

    private dialSlot(host: string, port: number): Queue {
        const key = `${host} ${port}`;
        const slot = this.dialSlots.get(key) ?? new Queue(DIALS_AT_ONCE);
        this.dialSlots.set(key, slot);
        return slot;
    }
}

/** Hashed, so that the map's keys contain no credentials. */
function keyOf(host: string, login: Login, proxy: ProxyConnection | undefined): string {
    const sorted = (object: object | undefined): unknown =>
        object === undefined ? null : Object.entries(object).sort(([a], [b]) => (a < b ? -1 : 1));
    return createHash("sha256")
        .update(JSON.stringify([host, sorted(login), sorted(proxy)]))
        .digest("hex");
}
