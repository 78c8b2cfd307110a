import type { Duplex } from "node:stream";
import type { Deadline } from "../../basics/deadline";
import { BASTION_FORWARDING_ADVICE, isFailure, type MkeError, UNREACHABLE } from "../../basics/errors";
import { sha256Hex } from "../../basics/hash";
import { connectDeadlineOf, retrying } from "../../basics/retry";
import type { ProxyConnection } from "../../model/inputs";
import type { BorrowingConnection } from "../../model/options/borrowed-access";
import { SSH_DEFAULTS } from "../../model/options/ssh-settings";
import { CommandTunnel, type StartRelay } from "./command-tunnel";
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

    /**
     * `pinnedFingerprint`: the fingerprint that the host key must have if the connection has no `hostKey`. `tunnel`
     * replaces port forwarding: from the start, or once the host has forbidden that if `triesForwarding` is set.
     */
    constructor(
        private readonly connections: SharedConnections,
        private pinnedFingerprint?: string,
        private readonly tunnel?: CommandTunnel,
        private triesForwarding = false,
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
        const releases = [this.connections.keepOpen(), this.tunnel?.keepOpen()];
        return () => releases.forEach((release) => release?.());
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

    /** Opens a TCP connection from the host. `startDeadline`: see `CommandTunnel.connect`. */
    async forward(address: string, port: number, deadline: Deadline, startDeadline?: Deadline): Promise<Duplex> {
        if (this.tunnel === undefined) return this.forwardPort(address, port, deadline);
        if (this.triesForwarding) {
            try {
                return await this.forwardPort(address, port, deadline);
            } catch (error) {
                if (!isFailure(error, "no-forwarding")) throw error;
                this.triesForwarding = false;
            }
        }
        // Like a port forward, the connection keeps the login for scripts open, so that `isLost` stays false.
        const release = this.connections.keepOpen();
        try {
            const stream = await this.tunnel.connect({ host: address, port }, this.startRelay, deadline, startDeadline);
            return stream.once("close", release);
        } catch (error) {
            release();
            throw error;
        }
    }

    private forwardPort(address: string, port: number, deadline: Deadline): Promise<Duplex> {
        return this.retryIfConnectionBroke(deadline, (session) => session.forward(address, port, deadline));
    }

    private readonly startRelay: StartRelay = (login, commandLine, deadline) =>
        this.retryIfConnectionBroke(deadline, (session) => session.startRelay(commandLine, deadline), login);

    /** Closes the connections, even if other operations are using them. */
    close(): void {
        this.connections.close();
        this.tunnel?.close();
    }

    /**
     * A pooled connection may have broken unnoticed since its last use. Nothing has run on the host in that case, so
     * `use` is retried once on a new connection.
     */
    private async retryIfConnectionBroke<T>(
        deadline: Deadline,
        use: (session: SshSession) => Promise<T>,
        connections = this.connections,
    ): Promise<T> {
        const session = await this.getSession(deadline, connections);
        try {
            return await use(session);
        } catch (error) {
            const isBroken = isFailure(error, UNREACHABLE) && !connections.isSessionOpen(session);
            if (!isBroken) throw error;
            return use(await this.getSession(deadline, connections));
        }
    }

    /** What a connection must match: the first connection's address and host key, or else the pinned fingerprint. */
    private get pin(): MachinePin | undefined {
        if (this.peer !== undefined || this.pinnedFingerprint === undefined) return this.peer;
        return { hostKey: expectedKeyFor(this.pinnedFingerprint) };
    }

    private async getSession(callDeadline: Deadline, connections = this.connections): Promise<SshSession> {
        const deadline = connectDeadlineOf(callDeadline);
        const connect = (): Promise<SshSession> => connections.getSession(this.pin, deadline);
        // Only a host that has responded during this operation is awaited beyond `dialErrorLimit`.
        const options = { waits: this.peer !== undefined, firstPause: false, deadline } as const;
        for (;;) {
            const session = await retrying(connect, options);
            // If two first uses race, the first to connect pins the machine for both.
            this.peer ??= session.peer;
            if (peerKey(session.peer) !== peerKey(this.peer)) continue;
            if (connections === this.connections) this.session = session;
            return session;
        }
    }
}

/** All SSH connections of this process. */
export class SshPool {
    private readonly connectionsByKey = new Map<string, SharedConnections>();
    private readonly tunnelsByKey = new Map<string, CommandTunnel>();
    private readonly dialQueues = new Map<string, Queue>();

    /** Each operation needs its own endpoint. `pinnedFingerprint`: see SshEndpoint. */
    endpoint(host: string, connection: BorrowingConnection, pinnedFingerprint?: string): SshEndpoint {
        const { proxy, tunnel, mayBorrowTunnel = false, sudoPassword: _, ...sshSettings } = connection;
        const connections = this.getOrCreateConnections(host, sshSettings, proxy);
        if (tunnel === undefined && !mayBorrowTunnel) return new SshEndpoint(connections, pinnedFingerprint);
        const commandTunnel = this.getOrCreateTunnel(host, sshSettings, proxy);
        return new SshEndpoint(connections, pinnedFingerprint, commandTunnel, tunnel === undefined);
    }

    /** Closes all connections; the pool can be used again. */
    closeAll(): void {
        for (const connections of this.connectionsByKey.values()) connections.close();
        for (const tunnel of this.tunnelsByKey.values()) tunnel.close();
    }

    private getOrCreateTunnel(
        host: string,
        sshSettings: SshSettings,
        proxy: ProxyConnection | undefined,
    ): CommandTunnel {
        const key = poolKey(host, sshSettings, proxy);
        return this.tunnelsByKey.getOrInsertComputed(
            key,
            () => new CommandTunnel(host, () => this.createConnections(host, sshSettings, proxy)),
        );
    }

    private getOrCreateConnections(
        host: string,
        sshSettings: SshSettings,
        proxy: ProxyConnection | undefined,
    ): SharedConnections {
        const key = poolKey(host, sshSettings, proxy);
        return this.connectionsByKey.getOrInsertComputed(key, () => this.createConnections(host, sshSettings, proxy));
    }

    private createConnections(
        host: string,
        sshSettings: SshSettings,
        proxy: ProxyConnection | undefined,
    ): SharedConnections {
        const { port = SSH_DEFAULTS.port } = sshSettings;
        const dialQueue = this.dialQueues.getOrInsertComputed(`${host} ${port}`, () => new Queue(MAX_CONCURRENT_DIALS));
        if (proxy === undefined)
            return new SharedConnections({ host, sshSettings, openViaBastion: undefined, dialQueue });
        const openViaBastion = (deadline: Deadline): Promise<Duplex> =>
            new SshEndpoint(this.getOrCreateConnections(proxy.host, proxy, undefined))
                .forward(host, port, deadline)
                .catch(throwBastionError);
        return new SharedConnections({ host, sshSettings, openViaBastion, dialQueue });
    }
}

function throwBastionError(error: unknown): never {
    if (!isFailure(error, "no-forwarding")) throw error;
    throw error.withDetails({ advice: BASTION_FORWARDING_ADVICE });
}

/** Hashed, so that the map's keys contain no credentials. */
function poolKey(host: string, sshSettings: SshSettings, proxy: ProxyConnection | undefined): string {
    const sortedEntries = (object: object | undefined): unknown =>
        object === undefined ? null : Object.entries(object).sort(([a], [b]) => (a < b ? -1 : 1));
    return sha256Hex(JSON.stringify([host, sortedEntries(sshSettings), sortedEntries(proxy)]));
}
