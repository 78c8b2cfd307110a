import type { Duplex } from "node:stream";
import type { Deadline } from "../../basics/deadline";
import { ConnectionError, type MkeError } from "../../basics/errors";
import { sha256Hex } from "../../basics/hash";
import { retrying } from "../../basics/retry";
import type { Connection, ProxyConnection } from "../../model/inputs";
import { SSH_DEFAULTS } from "../../model/options/ssh-settings";
import type { SshSettings } from "./credentials";
import { expectedKeyFor } from "./host-key";
import { type MachinePin, type SshPeer, peerKey } from "./peer";
import type { RemoteCommand } from "./remote-command";
import { Queue } from "../../basics/queue";
import type { SshSession } from "./session";
import { SharedConnections } from "./shared-connections";

/** sshd randomly drops new connections once ten, from any client, are unauthenticated (MaxStartups 10:30:100). */
const MAX_CONCURRENT_DIALS = 4;

/**
 * One operation's access to one SSH server. It connects on demand and reconnects after a failure. The first connection
 * pins the IP address and host key for all later ones, even if DNS changes.
 */
export class SshEndpoint {
    private peer: SshPeer | undefined;
    private session: SshSession | undefined;

    /** `pinnedFingerprint`: the fingerprint that the host key must have if the connection has no `hostKey`. */
    constructor(
        private readonly connections: SharedConnections,
        private pinnedFingerprint?: string,
    ) {}

    /** Stops requiring the fingerprint that was passed to the constructor. */
    clearPinnedFingerprint(): void {
        this.pinnedFingerprint = undefined;
    }

    /** The last connection has closed. The next use reconnects. */
    get isLost(): boolean {
        return this.session !== undefined && !this.connections.isSessionOpen(this.session);
    }

    /** Keeps idle connections open until the returned function is called. */
    keepOpen(): () => void {
        return this.connections.keepOpen();
    }

    /** The fingerprint (`SHA256:…`) of the key that the host presented. */
    async hostKeyFingerprint(deadline: Deadline): Promise<string> {
        return (await this.getSession(deadline)).peer.hostKey.fingerprint;
    }

    /** The user that is logged in, which the OpenSSH configuration may determine. */
    async user(deadline: Deadline): Promise<string> {
        return (await this.getSession(deadline)).user;
    }

    /** Starts a command; `onAbort` is called when its deadline passes or its connection breaks. */
    async exec(commandLine: string, deadline: Deadline, onAbort: (error: MkeError) => void): Promise<RemoteCommand> {
        return this.retryIfConnectionBroke(deadline, (session) => session.exec(commandLine, deadline, onAbort));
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
        const session = await this.getSession(deadline);
        try {
            return await use(session);
        } catch (error) {
            const isBroken =
                error instanceof ConnectionError && error.retryable && !this.connections.isSessionOpen(session);
            if (!isBroken) throw error;
            return use(await this.getSession(deadline));
        }
    }

    /** What a connection must match: the first connection's address and host key, or else the pinned fingerprint. */
    private get pin(): MachinePin | undefined {
        if (this.peer !== undefined || this.pinnedFingerprint === undefined) return this.peer;
        return { hostKey: expectedKeyFor(this.pinnedFingerprint) };
    }

    private async getSession(deadline: Deadline): Promise<SshSession> {
        const connect = (): Promise<SshSession> => this.connections.getSession(this.pin, deadline);
        // Only a host that has responded during this operation is awaited beyond `dialErrorLimit`.
        const options = { waits: this.session !== undefined, firstPause: false, deadline } as const;
        for (;;) {
            const session = await retrying(connect, options);
            // If two first uses race, the first to connect pins the machine for both.
            this.peer ??= session.peer;
            if (peerKey(session.peer) === peerKey(this.peer)) return (this.session = session);
        }
    }
}

/** All SSH connections of this process. */
export class SshPool {
    private readonly connectionsByKey = new Map<string, SharedConnections>();
    private readonly dialQueues = new Map<string, Queue>();

    /** Each operation needs its own endpoint. `pinnedFingerprint`: see SshEndpoint. */
    endpoint(host: string, connection: Connection, pinnedFingerprint?: string): SshEndpoint {
        const { proxy, sudoPassword: _, ...sshSettings } = connection;
        return new SshEndpoint(this.getOrCreateConnections(host, sshSettings, proxy), pinnedFingerprint);
    }

    /** Closes all connections; the pool can be used again. */
    closeAll(): void {
        for (const connections of this.connectionsByKey.values()) connections.close();
    }

    private getOrCreateConnections(
        host: string,
        sshSettings: SshSettings,
        proxy: ProxyConnection | undefined,
    ): SharedConnections {
        const key = poolKey(host, sshSettings, proxy);
        const connections = this.connectionsByKey.get(key) ?? this.createConnections(host, sshSettings, proxy);
        this.connectionsByKey.set(key, connections);
        return connections;
    }

    private createConnections(
        host: string,
        sshSettings: SshSettings,
        proxy: ProxyConnection | undefined,
    ): SharedConnections {
        const { port = SSH_DEFAULTS.port } = sshSettings;
        const dialQueue = this.getDialQueue(host, port);
        if (proxy === undefined)
            return new SharedConnections({ host, sshSettings, openViaBastion: undefined, dialQueue });
        const openViaBastion = (deadline: Deadline): Promise<Duplex> =>
            new SshEndpoint(this.getOrCreateConnections(proxy.host, proxy, undefined)).forward(host, port, deadline);
        return new SharedConnections({ host, sshSettings, openViaBastion, dialQueue });
    }

    private getDialQueue(host: string, port: number): Queue {
        const key = `${host} ${port}`;
        const dialQueue = this.dialQueues.get(key) ?? new Queue(MAX_CONCURRENT_DIALS);
        this.dialQueues.set(key, dialQueue);
        return dialQueue;
    }
}

/** Hashed, so that the map's keys contain no credentials. */
function poolKey(host: string, sshSettings: SshSettings, proxy: ProxyConnection | undefined): string {
    const sortedEntries = (object: object | undefined): unknown =>
        object === undefined ? null : Object.entries(object).sort(([a], [b]) => (a < b ? -1 : 1));
    return sha256Hex(JSON.stringify([host, sortedEntries(sshSettings), sortedEntries(proxy)]));
}
